// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"strings"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestLeaseIsHeldOnlyOnTheHost(t *testing.T) {
	const lost = "a.rack1"
	pod := func(namespace, name, host string, hostNetwork bool) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
			Spec: corev1.PodSpec{NodeName: host, HostNetwork: hostNetwork}}
	}
	long := strings.Repeat("x", 63)
	for name, c := range map[string]struct {
		holder string
		pods   []corev1.Pod
		want   bool
	}{
		"the pod's name":                     {"ctl-1", []corev1.Pod{pod("csi", "ctl-1", lost, false), pod("csi", "ctl-2", "b", false)}, true},
		"the name with a UUID":               {"ctl-1_0b5e", []corev1.Pod{pod("csi", "ctl-1", lost, false)}, true},
		"the host's name on its network":     {"a-rack1", []corev1.Pod{pod("csi", "ctl-1", lost, true)}, true},
		"the host's name on the pod network": {"a-rack1", []corev1.Pod{pod("csi", "ctl-1", lost, false)}, false},
		"a short name that two hosts have":   {"a", []corev1.Pod{pod("csi", "ctl-1", lost, true), pod("csi", "ctl-2", "a.rack2", true)}, false},
		"a hostname that two pods have":      {long, []corev1.Pod{pod("csi", long+"-1", lost, false), pod("csi", long+"-2", "b", false)}, false},
		"a pod of another host":              {"ctl-10", []corev1.Pod{pod("csi", "ctl-1", lost, false), pod("csi", "ctl-10", "b", false)}, false},
		"a pod of another namespace":         {"ctl-1", []corev1.Pod{pod("shop", "ctl-1", lost, false)}, false},
		"no holder":                          {"", []corev1.Pod{pod("csi", "ctl-1", lost, false)}, false},
	} {
		l := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "csi"}, Spec: coordinationv1.LeaseSpec{HolderIdentity: &c.holder}}
		if got := heldOnlyOn(lost, l, c.pods); got != c.want {
			t.Errorf("%s: held only on the host is %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyLeasesOfCSIControllersAreEnded(t *testing.T) {
	drivers := []storagev1.CSIDriver{{ObjectMeta: metav1.ObjectMeta{Name: "rbd.csi.ceph.com"}}}
	for name, want := range map[string]bool{
		"external-attacher-leader-rbd-csi-ceph-com": true, "rbd-csi-ceph-com-csi-addons": true, "rbd.csi.ceph.com-storage": true,
		"external-attacher-leader-other": false, "kube-controller-manager": false, "holdfast": false,
	} {
		if got := isOfCSIController(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: name}},
			drivers); got != want {
			t.Errorf("Lease %s counts as a CSI controller's: %t, want %t", name, got, want)
		}
	}
}
