// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
)

// PlacementHost says whether a pod may join others on a Node.
func PlacementHost(n *corev1.Node, incidents journal.Incidents) placement.Host {
	host := placement.Host{Label: n.Labels[corev1.LabelHostname], Problem: nodeProblem(n)}
	host.SelectedBy = func(p *corev1.Pod) bool { return NeedsOf(p, nil).Selects(n) }
	for _, h := range incidents {
		if h.Spec.NodeName == n.Name && h.InForce() {
			host.Problem = "has the open incident " + h.Name
		}
	}
	if host.Problem == "" && n.Spec.Unschedulable {
		host.Problem = "is cordoned"
		host.Cordoned = true
	}
	return host
}

func nodeProblem(n *corev1.Node) string {
	if n.DeletionTimestamp != nil {
		return "is being deleted"
	}
	for _, t := range n.Spec.Taints {
		if t.Key == v1alpha1.TaintFenced || t.Key == v1alpha1.TaintOutOfService {
			return "has the taint " + t.Key
		}
	}
	if !nodefacts.Ready(n) {
		return "is not Ready"
	}
	return ""
}
