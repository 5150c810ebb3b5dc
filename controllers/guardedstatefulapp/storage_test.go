// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
)

func (s *testCluster) useDriver(name string) { s.volume.Spec.CSI.Driver, s.driver.Name = name, name }

// addStoragePod puts a pod of the storage on a host.
func (s *testCluster) addStoragePod(host, label, value string, tolerations ...corev1.Toleration) {
	s.morePods = append(s.morePods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: value + host, Labels: map[string]string{label: value}},
		Spec: corev1.PodSpec{NodeName: host, Tolerations: tolerations}})
}

func onLonghorn(tolerations ...corev1.Toleration) func(*testCluster) {
	return func(s *testCluster) {
		s.useDriver("driver.longhorn.io")
		s.addStoragePod("node-1", "longhorn.io/component", "instance-manager", tolerations...)
	}
}

func tolerate(key string, seconds *int64) corev1.Toleration {
	return corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: seconds}
}

func onPiraeus(s *testCluster) {
	s.useDriver("linstor.csi.linbit.com")
	s.addStoragePod("node-1", "app.kubernetes.io/component", "ha-controller")
}

// wantsRestorePoint asks for the class with a name. The cluster has the classes, each as name, driver and, for a default, *.
func wantsRestorePoint(name string, classes ...string) func(*testCluster) {
	return func(s *testCluster) {
		s.app.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 1, WithinSeconds: 30, VolumeSnapshotClassName: name}
		for _, class := range classes {
			words := strings.Fields(class)
			o := inventory.VolumeSnapshot("", words[0])
			o.SetKind("VolumeSnapshotClass")
			o.Object["driver"] = words[1]
			if len(words) > 2 {
				o.SetAnnotations(map[string]string{"snapshot.storage.kubernetes.io/is-default-class": "true"})
			}
			s.more = append(s.more, o)
		}
	}
}

// TestStorageFindings expects one finding, or none.
func TestStorageFindings(t *testing.T) {
	const evicted, refused, noClass = v1alpha1.ReasonStoragePodsEvicted, v1alpha1.ReasonStorageFailoverRefused, v1alpha1.ReasonSnapshotClassMissing
	const unreachable, notReady = corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady
	limit := ptr.To[int64](300)
	for name, test := range map[string]struct {
		change        func(*testCluster)
		reason, words string
	}{
		"Rook's RBD": {func(s *testCluster) { s.useDriver("rook-ceph.rbd.csi.ceph.com") }, v1alpha1.ReasonVolumeNotAttached, "driver rook-ceph.rbd.csi.ceph.com enforces nothing"},
		"CephFS for many hosts": {func(s *testCluster) {
			s.useDriver("cephfs.csi.ceph.com")
			s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx}
		}, "", ""},
		"a cloud's disk": {func(s *testCluster) { s.useDriver("ebs.csi.aws.com") }, "", ""},

		"Longhorn as it is installed":        {onLonghorn(tolerate(unreachable, limit), tolerate(notReady, limit)), evicted, "taint-toleration"},
		"Longhorn tolerates one taint":       {onLonghorn(tolerate(unreachable, nil), tolerate(notReady, limit)), evicted, ""},
		"Longhorn tolerates both":            {onLonghorn(tolerate(unreachable, nil), tolerate(notReady, nil)), "", ""},
		"Longhorn tolerates all":             {onLonghorn(tolerate("", nil)), "", ""},
		"Longhorn is there, and is not used": {func(s *testCluster) { onLonghorn()(s); s.useDriver("csi.example.com") }, "", ""},

		"Piraeus":                           {onPiraeus, refused, `"annotations":{"drbd.linbit.com/ignore-fail-over":""}`},
		"Piraeus without a device":          {func(s *testCluster) { onPiraeus(s); s.profile = nil }, refused, "could not move them now"},
		"Piraeus in mode Observe":           {func(s *testCluster) { onPiraeus(s); s.app.Spec.Mode = v1alpha1.ModeObserve }, refused, "when you set spec.mode to Enforce"},
		"Piraeus without its HA controller": {func(s *testCluster) { s.useDriver("linstor.csi.linbit.com") }, "", ""},
		"Piraeus leaves the pod alone": {func(s *testCluster) {
			onPiraeus(s)
			s.pod.Annotations = map[string]string{"drbd.linbit.com/ignore-fail-over": ""}
		}, "", ""},

		"a default class":           {wantsRestorePoint("", "a csi.example.com *", "b csi.example.com", "c other *"), "", ""},
		"no default class":          {wantsRestorePoint("", "b csi.example.com", "c other *"), noClass, "driver csi.example.com has no default"},
		"two default classes":       {wantsRestorePoint("", "a csi.example.com *", "b csi.example.com *"), noClass, "has 2 default"},
		"a class by name":           {wantsRestorePoint("b", "a csi.example.com *", "b csi.example.com"), "", ""},
		"a class that is missing":   {wantsRestorePoint("b", "a csi.example.com *"), noClass, "has no VolumeSnapshotClass b"},
		"a class of another driver": {wantsRestorePoint("c", "c other"), noClass, "has no VolumeSnapshotClass c"},
		"no snapshots":              {func(s *testCluster) { wantsRestorePoint("")(s); s.classesError = errNoSuchKind }, noClass, "install the snapshot controller"},
		"classes cannot be read":    {func(s *testCluster) { wantsRestorePoint("")(s); s.classesError = errNoAnswer }, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			s.aimFor(3600)
			test.change(s)
			saw := s.reconcile(t)
			must(t, saw.err)
			found := saw.app.Status.Findings
			if !slices.Equal(reasons(saw.app), strings.Fields(test.reason)) || len(found) > 0 && !strings.Contains(found[0].Message+found[0].Fix, test.words) {
				t.Errorf("findings %+v, want %s with %q", found, test.reason, test.words)
			}
		})
	}
}

var (
	errNoSuchKind = &meta.NoKindMatchError{}
	errNoAnswer   = errors.New("no answer")
)

// detachOnly gives the first host no device, and a method that can detach the app's volume. It returns the attachment.
func (s *testCluster) detachOnly() *storagev1.VolumeAttachment {
	s.aimFor(3600)
	s.app.Spec.OnHostLoss.MinimumProof, s.profile.Spec.MinimumProof = v1alpha1.MinimumProofDetached, v1alpha1.MinimumProofDetached
	s.profile.Spec.Levels[0].Methods = []v1alpha1.FencingMethod{{Name: "volumes", TimeoutSeconds: 5, SettleSeconds: 20, Detach: &v1alpha1.DetachMethod{Drivers: []string{"csi.example.com"}}}}
	s.profile.Status.Readiness[0].Method, s.profile.Status.Readiness[0].Reason = "volumes", v1alpha1.ReasonDetachReady
	a := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "csi-1", Finalizers: []string{"external-attacher/csi-example-com"}},
		Spec:   storagev1.VolumeAttachmentSpec{Attacher: "csi.example.com", NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: ptr.To("pv-1")}},
		Status: storagev1.VolumeAttachmentStatus{Attached: true}}
	s.more = append(s.more, a)
	return a
}

// addDevice puts a device behind the method that detaches.
func (s *testCluster) addDevice(ready, reason string) {
	s.profile.Spec.Levels = append(s.profile.Spec.Levels, v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{ipmi("bmc", "node-1", 5, 20)}})
	s.profile.Status.OtherMethods = []v1alpha1.HostReadiness{{NodeName: "node-1", Method: "bmc", Ready: ready, Reason: reason}}
}

func TestDetachingInStatus(t *testing.T) {
	type attachment = storagev1.VolumeAttachment
	const notAccepted, notCovered = v1alpha1.ReasonProofNotAccepted, v1alpha1.ReasonVolumeNotCovered
	for name, test := range map[string]struct {
		change        func(*testCluster, *attachment)
		reason, words string
	}{
		"all is well":            {func(*testCluster, *attachment) {}, "Detached", "may still run"},
		"the app wants more":     {func(s *testCluster, _ *attachment) { s.app.Spec.OnHostLoss.MinimumProof = "" }, notAccepted, "onHostLoss.minimumProof"},
		"the profile wants more": {func(s *testCluster, _ *attachment) { s.profile.Spec.MinimumProof = "" }, notAccepted, "minimumProof of the FencingProfile"},
		"another driver":         {func(s *testCluster, _ *attachment) { s.useDriver("other") }, notCovered, "claim data (other)"},
		"no attachment":          {func(_ *testCluster, a *attachment) { a.Spec.NodeName = "node-2" }, notCovered, "claim data has no guarded VolumeAttachment"},
		"no finalizer":           {func(_ *testCluster, a *attachment) { a.Finalizers = nil }, notCovered, "lacks the finalizer"},
		"many hosts": {func(s *testCluster, _ *attachment) {
			s.volume.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}
		}, notCovered, "several hosts"},
		"a neighbour": {func(s *testCluster, _ *attachment) { s.addNeighbour("team", v1alpha1.ModeEnforce) }, v1alpha1.ReasonNeighbour, "(an app of another namespace) does not accept"},
		"a neighbour's volume": {func(s *testCluster, _ *attachment) {
			s.addNeighbour("team", v1alpha1.ModeEnforce)
			s.others[0].Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofDetached
			s.morePods = append(s.morePods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "trial-0"}, Spec: podSpec()})
		}, v1alpha1.ReasonNeighbour, "has a volume that it does not cover"},
		"a device instead": {func(s *testCluster, a *attachment) { a.Finalizers = nil; s.addDevice("True", "") }, "Fenced", ""},
		"a broken device":  {func(s *testCluster, a *attachment) { a.Finalizers = nil; s.addDevice("False", "DeviceDenied") }, notCovered, "lacks the finalizer"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			test.change(s, s.detachOnly())
			saw := s.reconcile(t)
			f, moves := saw.app.Status.IfHostDies, test.reason == "Detached" || test.reason == "Fenced"
			if f == nil || f.Outcome == v1alpha1.OutcomeMoves != moves || f.Reason != test.reason || !strings.Contains(f.Message, test.words) || strings.Contains(f.Message, "trial") {
				t.Fatalf("forecast %+v (%v)", f, saw.err)
			}
			if moves {
				saw.expectCondition(v1alpha1.ConditionFencingReady, metav1.ConditionTrue, v1alpha1.ReasonHostsReady)
			} else {
				saw.expectCondition(v1alpha1.ConditionFencingReady, metav1.ConditionFalse, test.reason, test.words)
			}
		})
	}
}
