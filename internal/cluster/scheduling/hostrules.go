// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// HostRules tells where the user's own rules put pods. What cannot be read forces no pods together.
type HostRules struct {
	// Nodes returns all Nodes, and Volumes the node affinities of a pod's volumes.
	Nodes   func() []corev1.Node
	Volumes func(*corev1.Pod) []*corev1.NodeSelector
	// Follows is [Affinities.Follows].
	Follows func(p, other *corev1.Pod) bool
}

// CachedHostRules returns rules for one reconcile, which read the cache only when they are asked.
func CachedHostRules(ctx context.Context, c client.Reader, pods *Affinities) *HostRules {
	return &HostRules{
		Follows: func(p, other *corev1.Pod) bool { return pods.Follows(ctx, p, other) },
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

// BondOf says what would put two pods on one host without Holdfast too.
func (r *HostRules) BondOf(a, b *corev1.Pod) placement.Bond {
	if r.Follows(a, b) || r.Follows(b, a) {
		return placement.ByUser
	}
	volumes := r.Volumes(a)
	host := r.onlyHost(a, volumes)
	if host == nil || host != r.onlyHost(b, r.Volumes(b)) {
		return placement.NoBond
	}
	isLocal := func(v *corev1.NodeSelector) bool {
		return slices.ContainsFunc(storage.ValuesIn(v), func(name string) bool { return name == host.Name || name == host.Labels[corev1.LabelHostname] })
	}
	if slices.ContainsFunc(volumes, isLocal) || r.onlyHost(a, nil) != nil {
		return placement.ByUser
	}
	return placement.ByZone
}

// Follows reports whether a pod's affinity leaves it only the host of the other: it requires that pod, or both require the same
// third one. A term selects labels, so that holds only while no further host has a pod with them. It is false in doubt.
func (a *Affinities) Follows(ctx context.Context, p, other *corev1.Pod) bool {
	terms := placement.RequiredPods(p)
	if !slices.ContainsFunc(terms, func(term corev1.PodAffinityTerm) bool { return term.TopologyKey == corev1.LabelHostname }) {
		return false
	}
	hosts, complete := a.HostsWith(ctx, p, terms...)
	sameThird := len(hosts) > 0 && p.Namespace == other.Namespace && reflect.DeepEqual(terms, placement.RequiredPods(other))
	for _, one := range []*corev1.Pod{p, other} {
		if isOnHost(one) {
			hosts[one.Spec.NodeName] = true
		}
	}
	return complete && len(hosts) <= 1 && (sameThird || a.Selects(ctx, p, other, terms...))
}

// onlyHost returns the one Node that the rules of a pod and of its volumes leave, or nil. Taints and cordons come and go, and do not count.
func (r *HostRules) onlyHost(p *corev1.Pod, volumes []*corev1.NodeSelector) (host *corev1.Node) {
	own := &corev1.Pod{Spec: corev1.PodSpec{NodeSelector: maps.Clone(p.Spec.NodeSelector), Affinity: p.Spec.Affinity}}
	if placement.RecordedConstraints(p).Host != "" {
		delete(own.Spec.NodeSelector, corev1.LabelHostname)
	}
	hasAffinity := p.Spec.Affinity != nil && p.Spec.Affinity.NodeAffinity != nil
	if len(volumes)+len(own.Spec.NodeSelector) == 0 && !hasAffinity {
		return nil
	}
	needs := NeedsOf(own, volumes)
	nodes := r.Nodes()
	for i := range nodes {
		if !needs.Selects(&nodes[i]) {
			continue
		}
		if host != nil {
			return nil
		}
		host = &nodes[i]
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
