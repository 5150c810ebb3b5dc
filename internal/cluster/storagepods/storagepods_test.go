// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storagepods_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

func pod(name, label, value string, change func(*corev1.Pod)) client.Object {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: name, Labels: map[string]string{label: value}}}
	change(p)
	return p
}

func survey(t *testing.T, driver string, pods ...client.Object) storagepods.Survey {
	c := fake.NewClientBuilder().WithObjects(append(pods, &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: driver}})...).Build()
	return storagepods.Find(t.Context(), c, c)
}

func TestDaemonsThatTheTaintsKeepAway(t *testing.T) {
	on := func(host string, tolerations ...corev1.Toleration) func(*corev1.Pod) {
		return func(p *corev1.Pod) {
			p.Spec.NodeSelector, p.Spec.Tolerations = map[string]string{corev1.LabelHostname: host}, tolerations
		}
	}
	fenced := corev1.Toleration{Key: v1alpha1.TaintFenced, Operator: corev1.TolerationOpExists}
	out := corev1.Toleration{Key: v1alpha1.TaintOutOfService, Value: "nodeshutdown"}
	pods := []client.Object{
		pod("plain", "app", "rook-ceph-mon", on("fenced")),
		pod("one-taint", "app", "rook-ceph-osd", on("fenced", fenced)),
		pod("without-exists", "app", "rook-ceph-osd", on("fenced", corev1.Toleration{Key: v1alpha1.TaintFenced}, out)),
		pod("tolerant", "app", "rook-ceph-osd", on("fenced", fenced, out)),
		pod("elsewhere", "app", "rook-ceph-mon", on("healthy")),
		pod("movable", "app", "rook-ceph-mon", func(p *corev1.Pod) { p.Spec.NodeName = "fenced" }),
		pod("engine", "app", "io-engine", func(p *corev1.Pod) {
			p.Spec.NodeName, p.OwnerReferences = "healthy", []metav1.OwnerReference{{Kind: "DaemonSet", Name: "io-engine", Controller: new(true)}}
		}),
	}
	for driver, want := range map[string][]string{
		"rook-ceph.rbd.csi.ceph.com": {"pod storage/one-taint", "pod storage/plain", "pod storage/without-exists"},
		"io.openebs.csi-mayastor":    {"DaemonSet storage/io-engine"},
		"ebs.csi.aws.com":            nil,
	} {
		if got := survey(t, driver, pods...).KeptAway(func(host string) bool { return host == "fenced" }); !slices.Equal(got, want) {
			t.Errorf("with %s: got %q, want %q", driver, got, want)
		}
	}
}

func TestTolerationsGoWhereTheyLastAndPinNoController(t *testing.T) {
	portworx := pod("px-a", "name", "portworx", func(p *corev1.Pod) {
		p.Spec.NodeName, p.OwnerReferences = "a", []metav1.OwnerReference{{Kind: "StorageCluster", Name: "px", Controller: new(true)}}
	})
	monitor := pod("mon-a", "app", "rook-ceph-mon", func(p *corev1.Pod) {
		p.Namespace, p.Spec.NodeSelector = storagepods.DataFoundation, map[string]string{corev1.LabelHostname: "a"}
	})
	for driver, want := range map[string]string{"pxd.portworx.com": "a ComponentK8sConfig", "openshift-storage.rbd.csi.ceph.com": "of the StorageCluster"} {
		if got := survey(t, driver, portworx, monitor).Intolerant; len(got) != 1 || got[0].Host != "a" || !strings.Contains(got[0].SetIn, want) {
			t.Errorf("with %s: got %+v, want %q", driver, got, want)
		}
	}
}

func TestOutdatedControllers(t *testing.T) {
	for image, want := range map[string]string{
		"quay.io/csiaddons/k8s-controller:v0.13.0":               "0.13.0",
		"mirror:5000/csiaddons/k8s-controller:v0.9.1@sha256:abc": "0.9.1",
		"quay.io/csiaddons/k8s-controller:v0.14.0":               "",
		"quay.io/csiaddons/k8s-controller:latest":                "",
		"quay.io/csiaddons/k8s-controller@sha256:0123":           "",
		"quay.io/brancz/kube-rbac-proxy:v0.8.0":                  "",
	} {
		found := survey(t, "rbd.csi.ceph.com", pod("controller", "app.kubernetes.io/name", "csi-addons", func(p *corev1.Pod) {
			p.Spec.Containers = []corev1.Container{{Image: image}}
		}))
		if got := append(found.Outdated, storagepods.Outdated{})[0].Version; got != want {
			t.Errorf("%s: got %q, want %q", image, got, want)
		}
	}
}

func TestPluginThatBansByItself(t *testing.T) {
	for args, want := range map[string]bool{
		"--nodeserver=true --enable-fencing=true": true, "-nodeserver -enable-fencing": true,
		"--nodeserver=true --enable-fencing=false": false, "--controllerserver=true --enable-fencing=true": false,
	} {
		if got := storagepods.BansByItself(corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Args: strings.Fields(args)}}}}); got != want {
			t.Errorf("a pod with %s bans by itself: %t, want %t", args, got, want)
		}
	}
}
