// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// addStoragePod puts a pod of the storage on a host.
func addStoragePod(s *apptest.Cluster, host, label, value string, tolerations ...corev1.Toleration) {
	s.MorePods = append(s.MorePods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: value + host,
		Labels: map[string]string{label: value}},
		Spec: corev1.PodSpec{NodeName: host, Tolerations: tolerations}})
}

func onLonghorn(tolerations ...corev1.Toleration) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.UseDriver("driver.longhorn.io")
		addStoragePod(s, "node-1", "longhorn.io/component", "instance-manager", tolerations...)
	}
}

// withLonghornSetting has an instance manager that stays, and that was made with these tolerations in taint-toleration.
func withLonghornSetting(tolerations string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		onLonghorn(tolerate("", nil))(s)
		s.MorePods[len(s.MorePods)-1].Annotations = map[string]string{"longhorn.io/last-applied-tolerations": tolerations}
	}
}

func withReplicas(count string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.UseDriver("driver.longhorn.io")
		s.Volume.Spec.CSI.VolumeAttributes = map[string]string{"numberOfReplicas": count}
	}
}

func attachedWith(finalizers ...string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.UseDriver("truenas-iscsi")
		s.More = append(s.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "csi-1", Finalizers: finalizers},
			Spec:   storagev1.VolumeAttachmentSpec{NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &s.Volume.Name}},
			Status: storagev1.VolumeAttachmentStatus{Attached: true}})
	}
}

func tolerate(key string, seconds *int64) corev1.Toleration {
	return corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: seconds}
}

func onPiraeus(s *apptest.Cluster) {
	s.UseDriver("linstor.csi.linbit.com")
	addStoragePod(s, "node-1", "app.kubernetes.io/component", "ha-controller")
}

// withOutlets lets Holdfast move the pod of a dark host too.
func withOutlets(change func(*apptest.Cluster)) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) { change(s); s.AddDevice("fence_apc_snmp") }
}

func exemptFromPiraeus(s *apptest.Cluster) {
	onPiraeus(s)
	s.Pod.Annotations = map[string]string{"drbd.linbit.com/ignore-fail-over": ""}
}

func withLonghornPolicy(value string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		onLonghorn(tolerate("", nil))(s)
		s.More = append(s.More, &unstructured.Unstructured{Object: map[string]any{"apiVersion": "longhorn.io/v1beta2", "kind": "Setting",
			"metadata": map[string]any{"namespace": "storage", "name": "node-down-pod-deletion-policy"}, "value": value}})
	}
}

func withStork(args ...string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.UseDriver("pxd.portworx.com")
		addStoragePod(s, "node-2", "name", "stork")
		s.MorePods[len(s.MorePods)-1].Spec.Containers = []corev1.Container{{Command: append([]string{"/stork"}, args...)}}
	}
}

func onMayastor(attributes map[string]string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.UseDriver("io.openebs.csi-mayastor")
		s.Volume.Spec.CSI.VolumeAttributes = attributes
	}
}

func withNodeLabel(key, value string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) { metav1.SetMetaDataLabel(&s.Hosts[0].ObjectMeta, key, value) }
}

func withPodLabel(key, value string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) { s.Pod.Labels[key] = value }
}

// wantsRestorePoint asks for the class with a name. The cluster has the classes, each as name, driver and, for a default, *.
func wantsRestorePoint(name string, classes ...string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.App.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 1, WithinSeconds: 30, VolumeSnapshotClassName: name}
		for _, class := range classes {
			words := strings.Fields(class)
			o := storage.VolumeSnapshot("", words[0])
			o.SetKind("VolumeSnapshotClass")
			o.Object["driver"] = words[1]
			if len(words) > 2 {
				o.SetAnnotations(map[string]string{"snapshot.storage.kubernetes.io/is-default-class": "true"})
			}
			s.More = append(s.More, o)
		}
	}
}

// TestStorageFindings expects one finding, or none.
func TestStorageFindings(t *testing.T) {
	const refused, noClass = v1alpha1.ReasonStorageFailoverRefused, v1alpha1.ReasonSnapshotClassMissing
	const pinned = v1alpha1.ReasonStoragePodsPinned
	const unreachable, notReady = corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady
	limit := ptr.To[int64](300)
	for name, test := range map[string]struct {
		change        func(*apptest.Cluster)
		reason, words string
	}{
		"Rook's RBD": {func(s *apptest.Cluster) {
			s.UseDriver("rook-ceph.rbd.csi.ceph.com")
		}, v1alpha1.ReasonRightNotBound + " " + v1alpha1.ReasonVolumeNotAttached, "driver rook-ceph.rbd.csi.ceph.com enforces nothing"},
		"CephFS for many hosts": {func(s *apptest.Cluster) {
			s.UseDriver("cephfs.csi.ceph.com")
			s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
		}, v1alpha1.ReasonRightNotBound, "holdfast-blocklist"},
		"a cloud's disk": {func(s *apptest.Cluster) { s.UseDriver("ebs.csi.aws.com") }, "", ""},

		"an attachment that a driver has made":  {attachedWith("external-attacher/truenas-iscsi"), "", ""},
		"an attachment that no driver has made": {attachedWith(), v1alpha1.ReasonVolumeNotAttached, "driver truenas-iscsi enforces nothing"},

		"Longhorn with one replica":  {withReplicas("1"), v1alpha1.ReasonVolumeOnOneHost, "one replica"},
		"Mayastor with one replica":  {onMayastor(map[string]string{"repl": "1"}), v1alpha1.ReasonVolumeOnOneHost, "Mayastor"},
		"Mayastor with its default":  {onMayastor(nil), v1alpha1.ReasonVolumeOnOneHost, "Mayastor"},
		"Mayastor with two replicas": {onMayastor(map[string]string{"repl": "2"}), v1alpha1.ReasonVolumeNotAttached, "enforces nothing"},
		"a stick": {func(s *apptest.Cluster) {
			stick := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/dev/serial/by-id/usb-zigbee"}}
			s.Pod.Spec.Volumes = append(s.Pod.Spec.Volumes, corev1.Volume{Name: "stick", VolumeSource: stick})
		}, v1alpha1.ReasonDeviceOnOneHost, "nodeSelector"},
		"Longhorn with two replicas": {withReplicas("2"), "", ""},

		"Longhorn as it is installed":        {onLonghorn(tolerate(unreachable, limit), tolerate(notReady, limit)), "", ""},
		"Longhorn tolerates both":            {onLonghorn(tolerate(unreachable, nil), tolerate(notReady, nil)), "", ""},
		"Longhorn tolerates all":             {onLonghorn(tolerate("", nil)), "", ""},
		"Longhorn is there, and is not used": {func(s *apptest.Cluster) { onLonghorn()(s); s.UseDriver("csi.example.com") }, "", ""},

		"Longhorn's setting tolerates all":     {withLonghornSetting(`[{"operator":"Exists","effect":"NoExecute"}]`), pinned, "taint-toleration"},
		"Longhorn's setting names the taint":   {withLonghornSetting(`[{"key":"` + unreachable + `","operator":"Exists"}]`), pinned, ""},
		"Longhorn's setting has another taint": {withLonghornSetting(`[{"key":"storage","operator":"Exists","effect":"NoExecute"}]`), "", ""},
		"Longhorn's setting is empty":          {withLonghornSetting(`[]`), "", ""},
		"Longhorn's record is no JSON":         {withLonghornSetting(`:NoExecute`), "", ""},

		"Longhorn deletes the pod":                           {withLonghornPolicy("delete-statefulset-pod"), refused, "node-down-pod-deletion-policy"},
		"Longhorn deletes other pods":                        {withLonghornPolicy("delete-deployment-pod"), "", ""},
		"Longhorn deletes nothing":                           {withLonghornPolicy("do-nothing"), "", ""},
		"Longhorn deletes the pod, and Holdfast has outlets": {withOutlets(withLonghornPolicy("delete-statefulset-pod")), "", ""},
		"Stork":                     {withStork(), refused, "Stork's health monitor"},
		"Stork without its monitor": {withStork("--health-monitor=false"), "", ""},
		"Portworx without Stork":    {func(s *apptest.Cluster) { s.UseDriver("pxd.portworx.com") }, "", ""},
		"Dell's podmon":             {withPodLabel("podmon.dellemc.com/driver", "csi-powerstore"), refused, "status.ifHostGoesDark"},
		"HPE's monitor":             {withPodLabel("monitored-by", "hpe-csi"), refused, "HPE's Pod Monitor"},
		"Harvester":                 {withNodeLabel("harvesterhci.io/managed", "true"), refused, "guarded or not"},
		"Deckhouse":                 {withNodeLabel("node-manager.deckhouse.io/fencing-enabled", ""), refused, "Deckhouse's fencing controller"},
		"another monitor":           {withPodLabel("monitored-by", "prometheus"), "", ""},

		"Piraeus with only a BMC":           {onPiraeus, refused, "Piraeus' HA controller"},
		"Piraeus with outlets":              {withOutlets(onPiraeus), "", ""},
		"Piraeus without a device":          {func(s *apptest.Cluster) { onPiraeus(s); s.Profile = nil }, refused, "status.ifHostGoesDark"},
		"Piraeus without its HA controller": {func(s *apptest.Cluster) { s.UseDriver("linstor.csi.linbit.com") }, "", ""},
		"Piraeus leaves the pod to outlets": {withOutlets(exemptFromPiraeus), refused, `"annotations":{"drbd.linbit.com/ignore-fail-over":null}`},
		"Piraeus leaves the pod to a BMC":   {exemptFromPiraeus, refused, "remove it"},

		"a default class":           {wantsRestorePoint("", "a csi.example.com *", "b csi.example.com", "c other *"), "", ""},
		"no default class":          {wantsRestorePoint("", "b csi.example.com", "c other *"), noClass, "driver csi.example.com has no default"},
		"two default classes":       {wantsRestorePoint("", "a csi.example.com *", "b csi.example.com *"), noClass, "has 2 default"},
		"a class by name":           {wantsRestorePoint("b", "a csi.example.com *", "b csi.example.com"), "", ""},
		"a class that is missing":   {wantsRestorePoint("b", "a csi.example.com *"), noClass, "has no VolumeSnapshotClass b"},
		"a class of another driver": {wantsRestorePoint("c", "c other"), noClass, "has no VolumeSnapshotClass c"},
		"no snapshots": {func(s *apptest.Cluster) {
			wantsRestorePoint("")(s)
			s.ClassesError = errNoSuchKind
		}, noClass, "install the snapshot controller"},
		"classes cannot be read": {func(s *apptest.Cluster) { wantsRestorePoint("")(s); s.ClassesError = errNoAnswer }, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			test.change(s)
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			found := saw.App.Status.Findings
			if !slices.Equal(apptest.Reasons(saw.App), strings.Fields(test.reason)) ||
				len(found) > 0 && !strings.Contains(found[len(found)-1].Message+found[len(found)-1].Fix, test.words) {
				t.Errorf("findings %+v, want %s with %q", found, test.reason, test.words)
			}
		})
	}
}

var (
	errNoSuchKind = &meta.NoKindMatchError{}
	errNoAnswer   = errors.New("no answer")
)
