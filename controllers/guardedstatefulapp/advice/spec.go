// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// specFindings returns what follows from guarding the workload as the app's spec says, and may not be wanted.
func (s *subject) specFindings() []v1alpha1.Finding {
	return slices.Concat(s.sharedClaimFindings(), s.exclusionFindings(), s.derivedProbeFindings())
}

// sharedClaimFindings returns the guarded claims for many hosts whose writers wait for each other, also if only another app guards
// the claim.
func (s *subject) sharedClaimFindings() (out []v1alpha1.Finding) {
	if s.Sharing.Guards.Claims() == nil {
		return nil
	}
	guards := s.Sharing.Guards
	claims := slices.Collect(maps.Keys(s.Guarded.Claims))
	ownWriters := map[string][]*corev1.Pod{}
	for _, p := range s.LivePods() {
		for _, claim := range guards.GatedClaims(p, "") {
			claims = append(claims, claim)
			ownWriters[claim] = append(ownWriters[claim], p)
		}
	}
	slices.Sort(claims)
	for _, claim := range slices.Compact(claims) {
		writes := func(p *corev1.Pod) bool {
			user, found := guards.Claims().UserOf(s.App.Namespace, []string{claim}, p)
			return found && user.ManyHosts && !placement.Finished(p)
		}
		if slices.ContainsFunc(s.Sharing.Others, writes) {
			out = append(out, blocksPods(s.Capable.MutatingPolicies, s.sharedClaimFinding(claim, "other workloads write to claim %s too")))
		} else if s.keepsTogether(claim, ownWriters[claim]) {
			out = append(out, blocksPods(true, s.sharedClaimFinding(claim, "several pods of this app write to claim %s")))
		}
	}
	return out
}

// keepsTogether reports whether a claim for many hosts ties some of these pods of the app to each other. A rollout has its own finding.
func (s *subject) keepsTogether(claim string, writers []*corev1.Pod) bool {
	guards := s.Sharing.Guards
	if len(writers) < 2 || !s.Capable.MutatingPolicies || !guards.Claims().ManyHosts(s.App.Namespace+"/"+claim) {
		return false
	}
	var members placement.Members
	if len(guards.SharesAmong(s.App.Namespace, []string{claim})) > 0 {
		members = s.Guarded.Members(guards.Claims())
	}
	for i, a := range writers {
		if slices.ContainsFunc(writers[:i], func(b *corev1.Pod) bool { return !members.Include(a, b) && !placement.OtherRevision(a, b) }) {
			return true
		}
	}
	return false
}

func (s *subject) sharedClaimFinding(claim, whoWrites string) v1alpha1.Finding {
	shared := whoWrites + ", and under guard its writers wait for each other and are kept on one node. %s"
	advice := placement.ExclusionAdvice([]string{claim}, s.Sharing.Guards.KeysOfClaim(s.App.Namespace+"/"+claim))
	switch {
	case !s.Guarded.Claims[claim]:
		return finding(v1alpha1.ReasonClaimShared, "", shared, claim, advice)
	case len(s.Guarded.ClaimEntries()) == 1: // an app without a claim is not accepted
		return finding(v1alpha1.ReasonClaimShared, "", shared+". This app guards no other claim, so delete this GuardedStatefulApp instead of changing it", claim, advice)
	}
	exclude := s.changeApp("add "+claim+" to spec.excludeClaims", "merge",
		map[string]any{"spec": map[string]any{"excludeClaims": append(slices.Clone(s.App.Spec.ExcludeClaims), claim)}})
	return exclude.finding(v1alpha1.ReasonClaimShared, shared, claim, advice)
}

// exclusionFindings returns the claims that are guarded although the app excludes them.
func (s *subject) exclusionFindings() (out []v1alpha1.Finding) {
	for _, claim := range slices.Sorted(maps.Keys(s.Guarded.Claims)) {
		if guardedapp.Excludes(&s.App, claim) {
			out = append(out, finding(v1alpha1.ReasonClaimNotExcluded, "",
				"claim %s stays guarded, because the claims of a StatefulSet's template can only be left out together: "+
					"write %s* in spec.excludeClaims", claim, strings.TrimRight(claim, "0123456789")))
		}
	}
	return out
}

func (s *subject) derivedProbeFindings() (out []v1alpha1.Finding) {
	for _, f := range s.Facts {
		if f.Derived != "" && len(f.Probes) > 0 && probes.OnlyConnect(f.Probes) {
			out = append(out, finding(v1alpha1.ReasonProbeOnlyConnects, "",
				"Holdfast could derive only a connection to port %d as the probe, which the kernel accepts for an application that hangs too: "+
					"name a better one in spec.health.probes", f.Probes[0].TCPSocket.Port.IntVal))
		}
	}
	return out
}

// claimFindings returns the claims that keep replicas from running at the same time.
func (s *subject) claimFindings() (out []v1alpha1.Finding) {
	w := s.Guarded.Workload
	// Once all have started, the finding CopyRuns tells whether they are copies.
	allStarted := !s.Guarded.LacksPods() && !slices.ContainsFunc(s.LivePods(), func(p *corev1.Pod) bool { return p.Spec.NodeName == "" })
	mayWait := s.Capable.MutatingPolicies && !allStarted && guardedapp.CopyPolicyOf(&s.App) != guardedapp.CopiesAllowed
	for _, c := range w.ClaimEntries(s.App.Name) {
		if w.Replicas > 1 && !guardedapp.Excludes(&s.App, c.Name) && !strings.HasSuffix(c.Name, "*") &&
			!s.Claims.ManyHosts(s.App.Namespace+"/"+c.Name) {
			out = append(out, blocksPods(mayWait, finding(v1alpha1.ReasonReplicasShareClaim, "",
				"%d replicas share claim %s, which is for one node: they can only run on one node, so give each a claim of its own", w.Replicas, c.Name)))
		}
	}
	return out
}

// gateFindings returns the pods that wait at Holdfast's scheduling gate.
func (s *subject) gateFindings() (out []v1alpha1.Finding) {
	for _, p := range s.AllPods() {
		why := s.Facts[p.UID].GateRefusal
		for _, c := range p.Status.Conditions {
			if c.Type == v1alpha1.ConditionLetIn && c.Status == corev1.ConditionFalse {
				why = cmp.Or(why, foreign.Cut(c.Message, foreign.MaxMessage))
			}
		}
		if why != "" && placement.Gated(p) {
			isOwnCopy := placement.WaitsAsCopy(p) && !slices.Contains(s.OtherPods, p)
			out = append(out, blocksPods(isOwnCopy, finding(v1alpha1.ReasonPodWaits, "", "pod %s waits at the gate %s", p.Name, why)))
		}
	}
	return out
}

func (s *subject) overrideFindings() (out []v1alpha1.Finding) {
	for _, p := range s.AllPods() {
		if p.Annotations[v1alpha1.AnnotationOverride] != "" && p.Spec.NodeName != "" && !placement.Finished(p) {
			remove := "kubectl -n " + p.Namespace + " annotate pod " + p.Name + " " + v1alpha1.AnnotationOverride + "-"
			out = append(out, finding(v1alpha1.ReasonPodOverridden, remove,
				"pod %s has the annotation %s, so it would not be held if its node failed", p.Name, v1alpha1.AnnotationOverride))
		}
	}
	return out
}
