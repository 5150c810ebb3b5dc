// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// writtenNamespaces has the last version of each Namespace that this process wrote, by name. The apps of a Namespace
// update the same list, one after the other, and the cache may not show the previous update yet.
type writtenNamespaces struct{ sync.Map }

type writtenNamespace struct {
	sync.Mutex
	last corev1.Namespace
	at   evidence.Instant
	// pruned is true once the entry is no longer in the map.
	pruned bool
}

// maxCacheLag is how long a written version counts. A restore of etcd may bring back older versions, which must then
// count.
const maxCacheLag = 5 * time.Second

// lock returns the entry of a Namespace. The caller unlocks it.
func (w *writtenNamespaces) lock(name string) *writtenNamespace {
	for {
		entry, _ := w.LoadOrStore(name, &writtenNamespace{})
		n := entry.(*writtenNamespace)
		n.Lock()
		if !n.pruned {
			return n
		}
		n.Unlock()
	}
}

// prune drops the entries that are not in use, and whose write neither the cache nor an API server can still miss.
func (w *writtenNamespaces) prune(now evidence.Instant) {
	for name, entry := range w.Range {
		n := entry.(*writtenNamespace)
		if !n.TryLock() {
			continue
		}
		if n.last.Name == "" || now.Sub(n.at) > max(maxCacheLag, gateDelay) {
			n.pruned = true
			w.CompareAndDelete(name, n)
		}
		n.Unlock()
	}
}

// newest returns the newer of the cached version and the one that was just written.
func (w *writtenNamespace) newest(cached *corev1.Namespace, now evidence.Instant) *corev1.Namespace {
	if cacheLags(cached.ResourceVersion, w.last.ResourceVersion, w.at, now) {
		return w.last.DeepCopy()
	}
	return cached
}

// cacheLags reports whether a cached version is older than the one that this process wrote at the given instant.
func cacheLags(cached, written string, at, now evidence.Instant) bool {
	order, err := resourceversion.CompareResourceVersion(written, cached)
	return err == nil && order > 0 && now.Sub(at) <= maxCacheLag
}

// updateClaimList updates the app's entries in the Namespace's list of guarded claims. The admission policies use it to
// label and gate new pods, even while no Holdfast process runs.
func (r *Reconciler) updateClaimList(ctx context.Context, s *state, guarded bool) error {
	written := r.namespaces.lock(s.app.Namespace)
	defer written.Unlock()
	ns := &corev1.Namespace{}
	if err := r.Client.Get(ctx, types.NamespacedName{Name: s.app.Namespace}, ns); err != nil {
		return err
	}
	ns = written.newest(ns, r.Clock.Instant())
	want, shared := admission.FormatClaims(s.claimList(ns, guarded)), admission.FormatClaims(s.sharedClaims(ns, guarded))
	if want == ns.Annotations[v1alpha1.AnnotationClaims] && shared == ns.Annotations[v1alpha1.AnnotationShared] {
		return nil
	}
	base := ns.DeepCopy()
	admission.SetList(ns, v1alpha1.AnnotationClaims, want)
	admission.SetList(ns, v1alpha1.AnnotationShared, shared)
	if err := r.Client.Patch(ctx, ns, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	written.last, written.at = *ns, r.Clock.Instant()
	return nil
}

// claimList returns the Namespace's list with this app's entries updated, or without them if it is not guarded.
func (s *state) claimList(ns *corev1.Namespace, guarded bool) []admission.Claim {
	var ours []admission.Claim
	if guarded {
		ours = append(s.guarded.ClaimEntries(), s.takenClaims(ns)...)
	}
	return s.withOthers(ns.Annotations[v1alpha1.AnnotationClaims], ours)
}

// sharedClaims returns the Namespace's list of claims that several pods use at the same time, with this app's entries
// updated. Clusters with MutatingAdmissionPolicy do not need it: there, package podgate lets such pods start.
func (s *state) sharedClaims(ns *corev1.Namespace, guarded bool) []admission.Claim {
	var ours []admission.Claim
	if w := s.guarded.Workload; guarded && !s.capable.MutatingPolicies && w != nil && w.Replicas > 1 {
		for claim := range s.guarded.Claims {
			if s.claims.ManyHosts(ns.Name + "/" + claim) {
				ours = append(ours, admission.Claim{App: s.app.Name, Name: claim})
			}
		}
	}
	return s.withOthers(ns.Annotations[v1alpha1.AnnotationShared], ours)
}

// withOthers returns this app's entries and those of others in a list. The order is fixed. Otherwise two apps would
// rewrite the Namespace forever.
func (s *state) withOthers(list string, ours []admission.Claim) []admission.Claim {
	claims := slices.DeleteFunc(admission.ParseClaims(list), func(c admission.Claim) bool { return c.App == s.app.Name })
	claims = append(claims, ours...)
	slices.SortFunc(claims, func(a, b admission.Claim) int {
		return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ExpectedPod, b.ExpectedPod))
	})
	return slices.Compact(claims)
}

// takenClaims returns entries without an expected pod, for claims that another pod uses or is admitted to use. While
// such an entry exists, the expected pod waits at the gate too.
func (s *state) takenClaims(ns *corev1.Namespace) []admission.Claim {
	entries := admission.FormatClaims(s.guarded.ClaimEntries())
	taken := map[string]bool{} // keys are "namespace/claim"
	for _, p := range s.allPods() {
		if placement.Finished(p) || placement.Gated(p) {
			continue
		}
		for _, claim := range inventory.ClaimsOf(p) {
			if p.Namespace != ns.Name || !s.guarded.Claims[claim] || admission.MustWait(entries, p.Name, []string{claim}) {
				taken[p.Namespace+"/"+claim] = true
			}
		}
	}
	for _, a := range placement.ParseAdmissions(ns.Annotations[v1alpha1.AnnotationAdmitted]) {
		taken[ns.Name+"/"+a.Claim] = true
	}
	if move := inventory.OpenMove(&s.app); move != nil {
		for _, claim := range move.Claims {
			taken[ns.Name+"/"+claim] = true // at the gate, the old host is ruled out for the new pod
		}
	}
	var out []admission.Claim
	for claim := range s.guarded.Claims {
		same := s.claims.SameVolume(ns.Name + "/" + claim)
		if slices.ContainsFunc(same, func(name string) bool { return taken[name] }) {
			out = append(out, admission.Claim{App: s.app.Name, Name: claim})
		}
	}
	return out
}
