// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// maxQueries is how many lists of pods one reconcile asks for, and maxMatches how many pods each may have.
	maxQueries = 32
	maxMatches = 200
)

// Affinities evaluates the required rules between pods as the scheduler does, for one reconcile. It asks the API server, because the
// cache lacks the pods without claims.
type Affinities struct {
	cache, live client.Reader
	listed      map[podQuery]podAnswer
}

// NewAffinities reads Namespaces from cache, and pods from live.
func NewAffinities(cache, live client.Reader) *Affinities {
	return &Affinities{cache: cache, live: live, listed: map[podQuery]podAnswer{}}
}

type podQuery struct{ namespace, selector string }

// podAnswer has pods on hosts, with only their namespace, labels and host.
type podAnswer struct {
	pods     []*corev1.Pod
	complete bool
}

func isOnHost(p *corev1.Pod) bool { return p.Spec.NodeName != "" && !placement.TerminalPhase(p) }

// MissedBy returns the labels that a pod's affinity requires, if no pod on a host has them. One of the known pods may spare it
// the request. What cannot be read is not missed.
func (a *Affinities) MissedBy(ctx context.Context, p *corev1.Pod, known []*corev1.Pod) string {
	terms := placement.RequiredPods(p)
	satisfies := func(other *corev1.Pod) bool { return isOnHost(other) && a.Selects(ctx, p, other, terms...) }
	if a.Selects(ctx, p, p, terms...) || slices.ContainsFunc(known, satisfies) { // the first pod of a group needs no other
		return ""
	}
	if hosts, complete := a.HostsWith(ctx, p, terms...); len(hosts) > 0 || !complete {
		return ""
	}
	var wanted []string
	for _, term := range terms {
		wanted = append(wanted, metav1.FormatLabelSelector(term.LabelSelector))
	}
	return foreign.Text(strings.Join(wanted, ","))
}

// Selects reports whether all these terms of a pod select the other. The scheduler counts no pod that meets only a part of an affinity.
func (a *Affinities) Selects(ctx context.Context, p, other *corev1.Pod, terms ...corev1.PodAffinityTerm) bool {
	for _, term := range terms {
		if !selectors.Selects(term.LabelSelector, other.Labels) || !a.looksInto(ctx, p, term, other.Namespace) {
			return false
		}
	}
	return true
}

func (a *Affinities) looksInto(ctx context.Context, p *corev1.Pod, term corev1.PodAffinityTerm, namespace string) bool {
	switch {
	case slices.Contains(term.Namespaces, namespace):
		return true
	case term.NamespaceSelector == nil:
		return onlyNamespace(p, term) == namespace
	}
	var ns corev1.Namespace
	err := a.cache.Get(ctx, client.ObjectKey{Name: namespace}, &ns, client.UnsafeDisableDeepCopy)
	return err != nil || selectors.Selects(term.NamespaceSelector, ns.Labels)
}

// onlyNamespace returns the namespace in which a term selects pods, or "" if there may be several.
func onlyNamespace(p *corev1.Pod, term corev1.PodAffinityTerm) string {
	switch {
	case term.NamespaceSelector != nil, len(term.Namespaces) > 1:
		return metav1.NamespaceAll
	case len(term.Namespaces) == 1:
		return term.Namespaces[0]
	default:
		return p.Namespace
	}
}

// HostsWith returns the Nodes with a pod that all these terms select. There must be at least one term.
func (a *Affinities) HostsWith(ctx context.Context, p *corev1.Pod, terms ...corev1.PodAffinityTerm) (nodes map[string]bool, complete bool) {
	found := a.list(ctx, onlyNamespace(p, terms[0]), terms[0].LabelSelector)
	nodes = map[string]bool{}
	for _, other := range found.pods {
		if a.Selects(ctx, p, other, terms...) {
			nodes[other.Spec.NodeName] = true
		}
	}
	return nodes, found.complete
}

func (a *Affinities) list(ctx context.Context, namespace string, wanted *metav1.LabelSelector) podAnswer {
	if wanted == nil {
		return podAnswer{complete: true}
	}
	selector, err := metav1.LabelSelectorAsSelector(wanted)
	if err != nil {
		return podAnswer{}
	}
	query := podQuery{namespace, selector.String()}
	answer, asked := a.listed[query]
	if asked || len(a.listed) >= maxQueries {
		return answer
	}
	var pods corev1.PodList
	err = a.live.List(ctx, &pods, client.InNamespace(namespace), client.MatchingLabelsSelector{Selector: selector}, client.Limit(maxMatches))
	answer.complete = err == nil && pods.Continue == ""
	for i := range pods.Items {
		if p := &pods.Items[i]; isOnHost(p) {
			answer.pods = append(answer.pods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Labels: p.Labels},
				Spec: corev1.PodSpec{NodeName: p.Spec.NodeName}})
		}
	}
	a.listed[query] = answer
	return answer
}
