// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
)

// HostRules tells where the user's own rules put pods. What cannot be read forces no pods together.
type HostRules struct {
	// Nodes returns all Nodes, and Volumes the node affinities of a pod's volumes.
	Nodes   func() []corev1.Node
	Volumes func(*corev1.Pod) []*corev1.NodeSelector
}

// CachedHostRules returns rules for one reconcile, which read the cache only when they are asked.
func CachedHostRules(ctx context.Context, c client.Reader) *HostRules {
	return &HostRules{
		Nodes: sync.OnceValue(func() []corev1.Node {
			var nodes corev1.NodeList
			_ = c.List(ctx, &nodes, client.UnsafeDisableDeepCopy) // see HostRules
			return nodes.Items
		}),
		Volumes: func(p *corev1.Pod) []*corev1.NodeSelector {
			affinities, _ := VolumeAffinities(ctx, c, p) // see HostRules
			return affinities
		},
	}
}

// ForceTogether reports whether two pods would have to run on one host without Holdfast too.
func (r *HostRules) ForceTogether(a, b *corev1.Pod) bool {
	if follows(a, b) || follows(b, a) {
		return true
	}
	host := r.onlyHost(a)
	return host != "" && host == r.onlyHost(b)
}

// follows reports whether a pod requires the host of the other, or both require that of the same third pod.
func follows(p, other *corev1.Pod) bool {
	for _, term := range sameHostTerms(p) {
		if p.Namespace != other.Namespace && !slices.Contains(term.Namespaces, other.Namespace) {
			continue
		}
		same := func(theirs corev1.PodAffinityTerm) bool { return reflect.DeepEqual(term, theirs) }
		if Selects(term.LabelSelector, other.Labels) || slices.ContainsFunc(sameHostTerms(other), same) {
			return true
		}
	}
	return false
}

func sameHostTerms(p *corev1.Pod) (terms []corev1.PodAffinityTerm) {
	for _, term := range placement.RequiredPods(p) {
		if term.TopologyKey == corev1.LabelHostname && term.LabelSelector != nil {
			terms = append(terms, term)
		}
	}
	return terms
}

// onlyHost returns the one Node that the rules of a pod and of its volumes leave, or "". Taints and cordons come and go, and do not count.
func (r *HostRules) onlyHost(p *corev1.Pod) (host string) {
	own := &corev1.Pod{Spec: corev1.PodSpec{NodeSelector: maps.Clone(p.Spec.NodeSelector), Affinity: p.Spec.Affinity}}
	if placement.RecordedConstraints(p).Host != "" {
		delete(own.Spec.NodeSelector, corev1.LabelHostname)
	}
	volumes := r.Volumes(p)
	hasAffinity := p.Spec.Affinity != nil && p.Spec.Affinity.NodeAffinity != nil
	if len(volumes)+len(own.Spec.NodeSelector) == 0 && !hasAffinity {
		return ""
	}
	needs := NeedsOf(own, volumes)
	nodes := r.Nodes()
	for i := range nodes {
		if !needs.Selects(&nodes[i]) {
			continue
		}
		if host != "" {
			return ""
		}
		host = nodes[i].Name
	}
	return host
}

// Selects reports whether a Node has the name and the labels that the pod and its volumes ask for.
func (needs Needs) Selects(n *corev1.Node) bool {
	for _, v := range needs.volumes {
		if fits, err := v.Match(n); err != nil || !fits {
			return false
		}
	}
	fits, err := needs.affinity.Match(n)
	return err == nil && fits
}
