// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scan

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
)

// sharing is what tells the copies among the pods of a scan.
type sharing struct {
	// users has the pods on each claim, by "namespace/claim".
	users map[string][]*corev1.Pod
	rules scheduling.HostRules
}

// Copies returns a warning for each started pod that would wait as a copy if the workload is guarded.
func (f *Found) Copies(w *Workload, all []v1alpha1.GuardedStatefulApp) (warnings []string) {
	if !w.Guardable() && len(w.Apps(all)) == 0 {
		return nil
	}
	guarded := placement.Workload{Owns: func(p *corev1.Pod) bool {
		return slices.ContainsFunc(w.parts, func(own part) bool { return own.pod == p })
	}}
	claims := w.claimNames()
	for _, app := range w.Apps(all) {
		guarded.App = app.Namespace + "/" + app.Name
		guarded.AllowsCopies = guardedapp.CopyPolicyOf(app) == guardedapp.CopiesAllowed
		claims = slices.DeleteFunc(claims, func(claim string) bool { return guardedapp.Excludes(app, claim) })
	}
	for _, claim := range claims {
		key := w.Namespace + "/" + claim
		volume := placement.Volume{Claim: claim, Claims: []string{key}, Workloads: []placement.Workload{guarded}, BondOf: f.rules.BondOf}
		for _, c := range volume.StartedCopies(f.users[key]) {
			warnings = append(warnings, c.Describe()+". With "+w.String()+" under guard, "+c.Outlook()+". "+c.Remedy())
		}
	}
	return warnings
}

func (w *Workload) claimNames() (names []string) {
	for _, p := range w.parts {
		for _, c := range p.claims {
			if p.pod != nil {
				names = append(names, c.name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readSharing reads the Nodes only if two pods share a claim.
func (r *reader) readSharing(ctx context.Context) error {
	users := map[string][]*corev1.Pod{}
	shared := false
	for i := range r.pods.Items {
		for _, claim := range podfacts.ClaimKeysOf(&r.pods.Items[i]) {
			users[claim] = append(users[claim], &r.pods.Items[i])
			shared = shared || len(users[claim]) > 1
		}
	}
	var nodes corev1.NodeList
	if shared && r.List(ctx, &nodes) != nil {
		nodes.Items = r.nodesOfPods()
	}
	pods := scheduling.NewAffinities(r, r)
	r.found.sharing = sharing{users, scheduling.HostRules{Nodes: func() []corev1.Node { return nodes.Items }, Volumes: r.volumeAffinities,
		Follows: func(p, other *corev1.Pod) bool { return pods.Follows(ctx, p, other) }}}
	return nil
}

// nodesOfPods stands in for the Nodes that a tenant may not list. Only a rule that names a host matches these.
func (r *reader) nodesOfPods() (nodes []corev1.Node) {
	for _, name := range sets.List(r.hosts) {
		nodes = append(nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}})
	}
	return nodes
}

func (r *reader) volumeAffinities(p *corev1.Pod) (rules []*corev1.NodeSelector) {
	for _, c := range r.claimsForOneHost(p.Namespace, podfacts.ClaimsOf(p), nil) {
		if v := c.volume; v != nil && v.Spec.NodeAffinity != nil && v.Spec.NodeAffinity.Required != nil {
			rules = append(rules, v.Spec.NodeAffinity.Required)
		}
	}
	return rules
}
