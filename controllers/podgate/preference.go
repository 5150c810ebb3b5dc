// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// The first pod on a volume chooses the host for all that wait behind it, and the scheduler knows nothing of their rules. So the
// pod gets a preference for the hosts that suit them all. See docs/adr/0031-the-gate-has-no-deadlock.md.

const (
	// maxGroup is how many pods have a say in a preference, and maxPreferred how many hosts it names.
	maxGroup     = 16
	maxPreferred = 32
)

// choosePreferences gives a preference to the pods that are about to go first. A pod must be replaceable for that, and the cache
// must have its own preferences, which the patch writes back.
func (s *state) choosePreferences(ctx context.Context) {
	for _, w := range s.waiting {
		goesFirst := w.decision.Admitted && w.decision.Host == "" && s.mayAdmit(w)
		if goesFirst && metav1.GetControllerOfNoCopy(w.pod) != nil && !trim.IsShrunk(w.pod) {
			w.prefers = s.preferredHosts(ctx, w)
		}
	}
}

// groupOf returns a pod, and the others that have to share its host, because waiting pods link their volumes.
func (s *state) groupOf(first *gatedPod) []*corev1.Pod {
	group := []*corev1.Pod{first.pod}
	for i := 0; i < len(group); i++ {
		member := s.waitingAs(group[i])
		for _, p := range s.volumeUsers {
			other := s.waitingAs(p)
			switch {
			case len(group) == maxGroup:
				return group
			case slices.ContainsFunc(group, func(known *corev1.Pod) bool { return known.UID == p.UID }):
			case other != nil && other.waitsAsCopy():
			case member != nil && s.shares(member, p), other != nil && s.shares(other, group[i]):
				group = append(group, p)
			}
		}
	}
	return group
}

// preferredHosts returns the hostnames that suit the pod's whole group. It is empty if none does, or all that suit the pod.
func (s *state) preferredHosts(ctx context.Context, w *gatedPod) (hosts []string) {
	if !slices.ContainsFunc(s.volumeUsers, func(p *corev1.Pod) bool { return placement.Gated(p) && s.shares(w, p) }) {
		return nil
	}
	group := s.groupOf(w)
	if slices.ContainsFunc(group, func(p *corev1.Pod) bool { return s.notes.of(p).preferredInVain }) {
		return nil
	}
	var nodes []*corev1.Node
	all := s.hostRules.Nodes()
	for i := range all {
		if n := &all[i]; n.Name != w.ruledOut && n.Labels[corev1.LabelHostname] != "" {
			nodes = append(nodes, n)
		}
	}
	nodes = s.keepSuitable(ctx, nodes, w.pod, group)
	choices := len(nodes)
	limit := maxPreferred
	for _, p := range group[1:] {
		nodes = s.keepSuitable(ctx, nodes, p, group)
		if !s.shares(w, p) { // it may go first on another volume, and has to make the same choice
			limit = 1
		}
	}
	anyWillDo := len(nodes) == choices && limit > 1
	if anyWillDo || choices == 1 {
		return nil
	}
	for _, n := range nodes {
		hosts = append(hosts, n.Labels[corev1.LabelHostname])
	}
	slices.Sort(hosts)
	return hosts[:min(len(hosts), limit)]
}

// keepSuitable removes the Nodes on which a pod could not run, even with its whole group there.
func (s *state) keepSuitable(ctx context.Context, nodes []*corev1.Node, p *corev1.Pod, group []*corev1.Pod) []*corev1.Node {
	if p.Spec.NodeName != "" {
		return slices.DeleteFunc(nodes, func(n *corev1.Node) bool { return n.Name != p.Spec.NodeName })
	}
	needs := scheduling.NeedsOf(p, s.hostRules.Volumes(p))
	nodes = slices.DeleteFunc(nodes, func(n *corev1.Node) bool { return needs.WhyUnfit(n) != "" })
	if rules := p.Spec.Affinity; rules != nil && rules.PodAntiAffinity != nil {
		for _, term := range rules.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
			avoided, _ := s.affinities.HostsWith(ctx, p, term)
			nodes = slices.DeleteFunc(nodes, s.near(avoided, term.TopologyKey))
		}
	}
	terms := placement.RequiredPods(p)
	bringsAlong := func(other *corev1.Pod) bool { return other != p && s.affinities.Selects(ctx, p, other, terms...) }
	if len(terms) == 0 || slices.ContainsFunc(group, bringsAlong) {
		return nodes
	}
	required, _ := s.affinities.HostsWith(ctx, p, terms...)
	if len(required) == 0 { // that pod may yet start anywhere
		return nodes
	}
	for _, term := range terms {
		isNear := s.near(required, term.TopologyKey)
		nodes = slices.DeleteFunc(nodes, func(n *corev1.Node) bool { return !isNear(n) })
	}
	return nodes
}

// near returns a test for whether a Node has the same value of a label as one of the named Nodes.
func (s *state) near(named map[string]bool, topologyKey string) func(*corev1.Node) bool {
	values := map[string]bool{}
	all := s.hostRules.Nodes()
	for i := range all {
		if value, has := all[i].Labels[topologyKey]; has && named[all[i].Name] {
			values[value] = true
		}
	}
	return func(n *corev1.Node) bool {
		value, has := n.Labels[topologyKey]
		return has && values[value]
	}
}
