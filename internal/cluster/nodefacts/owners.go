// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package nodefacts

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// owners has the controllers that create and destroy machines, with the label or annotation that each puts on its Nodes.
// Those that drain by cordon give no other sign on the Node that they are removing its machine.
var owners = []struct {
	name, key      string
	drainsByCordon bool
}{
	{karpenter, "karpenter.sh/nodepool", false},
	{"Cluster API", "cluster.x-k8s.io/machine", true},
	{OpenShift, "machine.openshift.io/machine", true},
	{"EKS", "eks.amazonaws.com/nodegroup", false},
	{"GKE", gkePool, false},
	{"AKS", aksPool, false},
}

const (
	karpenter = "Karpenter"
	// OpenShift is the name of the owner of OpenShift's machines.
	OpenShift = "OpenShift's machine API"
	// The labels of managed pools. Elsewhere on GCE and Azure, a name is unique only in its zone or resource group.
	gkePool, aksPool = "cloud.google.com/gke-nodepool", "kubernetes.azure.com/agentpool"
)

// removalTaints are set by Karpenter and by the cluster autoscaler when they begin to remove a machine.
var removalTaints = []string{"karpenter.sh/disrupted", "ToBeDeletedByClusterAutoscaler"}

// OwnerOf returns the controller that owns a Node's machine. onCloud is true if its provider is trusted: scaling groups leave
// no mark on their Nodes, so any machine there may have an owner.
func OwnerOf(n *corev1.Node, onCloud bool) evidence.Owner {
	removes := n.DeletionTimestamp != nil || slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return slices.Contains(removalTaints, t.Key) })
	for _, o := range owners {
		if metav1.HasLabel(n.ObjectMeta, o.key) || metav1.HasAnnotation(n.ObjectMeta, o.key) {
			return evidence.Owner{Name: o.name, Removes: removes, MayRemove: o.drainsByCordon && n.Spec.Unschedulable,
				LeavesStopped: o.name == karpenter,
				UniqueNames:   metav1.HasLabel(n.ObjectMeta, gkePool) || metav1.HasLabel(n.ObjectMeta, aksPool)}
		}
	}
	if onCloud || removes {
		return evidence.Owner{Name: "its scaling group", Removes: removes}
	}
	return evidence.Owner{}
}

// RebootPlanned reports whether kured is rebooting a host. It cordons the Node too, so an annotation that it has left behind
// does not count.
func RebootPlanned(n *corev1.Node) bool {
	return n.Spec.Unschedulable && metav1.HasAnnotation(n.ObjectMeta, "weave.works/kured-reboot-in-progress")
}
