// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scan

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// sharing is what tells the copies among the pods of a scan.
type sharing struct {
	// users has the pods on each claim, by "namespace/claim".
	users map[string][]*corev1.Pod
	rules scheduling.HostRules
}

// Copies returns a warning for each started pod that would wait as a copy if the workload is guarded.
func (f *Found) Copies(w *stateful.Workload, all stateful.Apps) (warnings []string) {
	if !w.Guardable() && len(all.Of(w)) == 0 {
		return nil
	}
	guarded := placement.Workload{Owns: func(p *corev1.Pod) bool {
		return slices.ContainsFunc(w.Parts, func(own stateful.Part) bool { return own.Pod == p })
	}}
	claims := claimNames(w)
	for _, app := range all.Of(w) {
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

func claimNames(w *stateful.Workload) (names []string) {
	for _, p := range w.Parts {
		for _, c := range p.Disks {
			if p.Pod != nil {
				names = append(names, c.Claim)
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
	for i := range r.objects.Pods {
		for _, claim := range podfacts.ClaimKeysOf(&r.objects.Pods[i]) {
			users[claim] = append(users[claim], &r.objects.Pods[i])
			shared = shared || len(users[claim]) > 1
		}
	}
	var nodes corev1.NodeList
	if shared && r.List(ctx, &nodes) != nil {
		nodes.Items = r.nodesOfPods()
	}
	affinities := r.found.volumeAffinities()
	pods := scheduling.NewAffinities(r, r)
	r.found.sharing = sharing{users, scheduling.HostRules{Nodes: func() []corev1.Node { return nodes.Items },
		Volumes: func(p *corev1.Pod) []*corev1.NodeSelector { return affinities[p] },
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

// volumeAffinities returns those of the disks of each pod.
func (f *Found) volumeAffinities() map[*corev1.Pod][]*corev1.NodeSelector {
	rules := map[*corev1.Pod][]*corev1.NodeSelector{}
	for _, w := range f.Workloads {
		for _, p := range w.Parts {
			for _, d := range p.Disks {
				if v := d.Volume; v != nil && v.Spec.NodeAffinity != nil && v.Spec.NodeAffinity.Required != nil {
					rules[p.Pod] = append(rules[p.Pod], v.Spec.NodeAffinity.Required)
				}
			}
		}
	}
	return rules
}
