// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package nodefacts reads what a Node says about itself: whether it is ready or runs etcd, and who owns or reboots its machine.
package nodefacts

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Ready reports whether the kubelet of a Node says that it is ready.
func Ready(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// etcdLabels mark the hosts that run etcd. The first that any Node has counts: k3s and RKE2 can run etcd on hosts of its
// own.
var etcdLabels = []string{"node-role.kubernetes.io/etcd", "node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"}

// MayRunEtcd reports whether a Node has a label of the control plane.
func MayRunEtcd(n *corev1.Node) bool {
	return slices.ContainsFunc(etcdLabels, func(label string) bool { return metav1.HasLabel(n.ObjectMeta, label) })
}

// ControlPlaneOf counts the Nodes that run etcd, if the host is one of them. Another one is up if it is Ready and not in
// trouble.
func ControlPlaneOf(host *corev1.Node, all []corev1.Node, inTrouble func(host string) bool) evidence.ControlPlane {
	for _, label := range etcdLabels {
		var c evidence.ControlPlane
		for i := range all {
			if n := &all[i]; metav1.HasLabel(n.ObjectMeta, label) {
				c.Members++
				if n.Name != host.Name && Ready(n) && !inTrouble(n.Name) {
					c.OthersUp++
				}
			}
		}
		if metav1.HasLabel(host.ObjectMeta, label) {
			return c
		}
		if c.Members > 0 {
			break
		}
	}
	return evidence.ControlPlane{}
}
