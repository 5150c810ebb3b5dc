// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
)

// This file is a model of kube-scheduler's filters NodeAffinity, TaintToleration, NodeResourcesFit and InterPodAffinity. It shares
// no code with the gate. Like the real scheduler, it does not know that a volume is for one node.

// hugeClass is the priority class of the pods for which no node has room. The gate cannot foresee that.
const hugeClass = "huge"

// scheduler has the Nodes, and the pods on them.
type scheduler struct {
	nodes  []*corev1.Node
	placed []placedPod
}

type placedPod struct {
	*corev1.Pod
	node *corev1.Node
}

func (s scheduler) with(p *corev1.Pod, n *corev1.Node) scheduler {
	s.placed = append(slices.Clip(s.placed), placedPod{p, n})
	return s
}

// feasible returns the Nodes that pass all filters.
func (s scheduler) feasible(p *corev1.Pod) (nodes []*corev1.Node) {
	for _, n := range s.nodes {
		selected, _ := nodeaffinity.GetRequiredNodeAffinity(p).Match(n)
		switch {
		case !selected, p.Spec.PriorityClassName == hugeClass:
		case len(n.Spec.Taints) > 0 && len(p.Spec.Tolerations) == 0:
		case s.attracts(p, n) && !s.repels(p, n):
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// best returns the feasible Nodes that the pod prefers, or else all feasible ones.
func (s scheduler) best(p *corev1.Pod) []*corev1.Node {
	terms, _ := nodeaffinity.NewPreferredSchedulingTerms(p.Spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
	if preferred := slices.DeleteFunc(s.feasible(p), func(n *corev1.Node) bool { return terms.Score(n) == 0 }); len(preferred) > 0 {
		return preferred
	}
	return s.feasible(p)
}

func matchesAll(p *corev1.Pod, terms ...corev1.PodAffinityTerm) bool {
	return !slices.ContainsFunc(terms, func(term corev1.PodAffinityTerm) bool {
		return !labels.ValidatedSetSelector(term.LabelSelector.MatchLabels).Matches(labels.Set(p.Labels))
	})
}

// attracts counts only the pods that match all terms. If there is none, a pod that matches its own terms may go anywhere.
func (s scheduler) attracts(p *corev1.Pod, n *corev1.Node) bool {
	terms := p.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	matching := slices.DeleteFunc(slices.Clone(s.placed), func(o placedPod) bool { return !matchesAll(o.Pod, terms...) })
	if len(matching) == 0 {
		return matchesAll(p, terms...)
	}
	for _, term := range terms {
		if !slices.ContainsFunc(matching, func(o placedPod) bool { return o.isNear(n, term) }) {
			return false
		}
	}
	return true
}

// repels applies the anti-affinity of the pod, and that of the placed pods.
func (s scheduler) repels(p *corev1.Pod, n *corev1.Node) bool {
	return slices.ContainsFunc(s.placed, func(o placedPod) bool {
		avoids := func(a, b *corev1.Pod) bool {
			terms := a.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
			return slices.ContainsFunc(terms, func(term corev1.PodAffinityTerm) bool { return matchesAll(b, term) && o.isNear(n, term) })
		}
		return avoids(p, o.Pod) || avoids(o.Pod, p)
	})
}

func (o placedPod) isNear(n *corev1.Node, term corev1.PodAffinityTerm) bool {
	return o.node.Labels[term.TopologyKey] == n.Labels[term.TopologyKey]
}

func shareClaim(a, b *corev1.Pod) bool {
	return slices.ContainsFunc(a.Spec.Volumes, func(v corev1.Volume) bool {
		return slices.ContainsFunc(b.Spec.Volumes, func(w corev1.Volume) bool { return *v.PersistentVolumeClaim == *w.PersistentVolumeClaim })
	})
}

// usedElsewhere reports whether another Node has one of the pod's volumes.
func (s scheduler) usedElsewhere(p *corev1.Pod, n *corev1.Node) bool {
	return slices.ContainsFunc(s.placed, func(o placedPod) bool { return o.node != n && shareClaim(p, o.Pod) })
}

// couldStart reports whether Kubernetes alone starts all the pods, in the luckiest order and on the luckiest Nodes.
func (s scheduler) couldStart(pods ...*corev1.Pod) bool {
	for i, p := range pods {
		for _, n := range s.feasible(p) {
			if !s.usedElsewhere(p, n) && s.with(p, n).couldStart(slices.Concat(pods[:i], pods[i+1:])...) {
				return true
			}
		}
	}
	return len(pods) == 0
}
