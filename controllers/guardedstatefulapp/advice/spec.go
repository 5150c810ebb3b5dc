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
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// specFindings returns what follows from guarding the workload as the app's spec says, and may not be wanted.
func (s *subject) specFindings() []v1alpha1.Finding {
	return slices.Concat(s.rolloutFindings(), s.sharedClaimFindings(), s.exclusionFindings(), s.derivedProbeFindings())
}

func (s *subject) rolloutFindings() []v1alpha1.Finding {
	claim, w := s.RolloutClaim(), s.Guarded.Workload
	if claim == "" || !w.KeepsOldPods || !s.Capable.MutatingPolicies {
		return nil
	}
	stopFirst := s.patchWorkload("set spec.strategy.rollingUpdate.maxUnavailable to 100%",
		map[string]any{"strategy": map[string]any{"rollingUpdate": map[string]any{"maxUnavailable": "100%"}}})
	return []v1alpha1.Finding{stopFirst.finding(v1alpha1.ReasonRolloutWaits,
		"a rollout of Deployment %s does not end by itself under guard: its new pod waits until the old one has left claim %s, "+
			"and its maxUnavailable lets the old one stop only when the new one is ready, or when you delete its ReplicaSet", w.Name, claim)}
}

// sharedClaimFindings returns the guarded claims for many hosts that other workloads write to. Their pods and the app's wait for
// each other, also if only another app guards the claim.
func (s *subject) sharedClaimFindings() (out []v1alpha1.Finding) {
	if len(s.Sharing.Others) == 0 {
		return nil
	}
	guards := s.Sharing.Guards
	claims := slices.Collect(maps.Keys(s.Guarded.Claims))
	for _, p := range s.LivePods() {
		claims = append(claims, guards.GatedClaims(p, "")...)
	}
	slices.Sort(claims)
	for _, claim := range slices.Compact(claims) {
		writes := func(p *corev1.Pod) bool {
			user, found := guards.Claims().UserOf(s.App.Namespace, []string{claim}, p)
			return found && user.ManyHosts && !placement.Finished(p)
		}
		if slices.ContainsFunc(s.Sharing.Others, writes) {
			out = append(out, s.sharedClaimFinding(claim))
		}
	}
	return out
}

func (s *subject) sharedClaimFinding(claim string) v1alpha1.Finding {
	const shared = "other workloads write to claim %s too, and under guard its writers wait for each other and are kept on one node. %s"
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
		if inventory.Excludes(&s.App, claim) {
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
	for _, c := range w.ClaimEntries(s.App.Name) {
		if w.Replicas > 1 && !inventory.Excludes(&s.App, c.Name) && !strings.HasSuffix(c.Name, "*") &&
			!s.Claims.ManyHosts(s.App.Namespace+"/"+c.Name) {
			out = append(out, finding(v1alpha1.ReasonReplicasShareClaim, "",
				"%d replicas share claim %s, which is for one node: they can only run on one node, so give each a claim of its own", w.Replicas, c.Name))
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
			out = append(out, finding(v1alpha1.ReasonPodWaits, "", "pod %s waits at the gate %s", p.Name, why))
		}
	}
	return out
}
