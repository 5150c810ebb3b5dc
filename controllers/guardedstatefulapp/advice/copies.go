// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// sharingFindings tells who writes to a claim for one node together. No finding has a command that allows copies, because only
// the owner knows whether the program survives them.
func (a *Adviser) sharingFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	users := map[string][]*corev1.Pod{}
	for _, p := range s.AllPods() {
		for _, claim := range podfacts.ClaimKeysOf(p) {
			for _, same := range s.Claims.SameVolume(claim) {
				users[same] = append(users[same], p)
			}
		}
	}
	rules := scheduling.CachedHostRules(ctx, a.Cache, scheduling.NewAffinities(a.Cache, a.Live))
	for _, claim := range s.Guarded.ClaimKeys() {
		if len(users[claim]) < 2 || s.Claims.ManyHosts(claim) {
			continue
		}
		volume := guardedapp.GuardedVolume(s.Claims, claim, rules, &s.Guarded)
		for _, c := range volume.StartedCopies(users[claim]) {
			runs := finding(v1alpha1.ReasonCopyRuns, "", "%s. Holdfast stops neither, and %s. %s", c.Describe(), s.nextCopy(c), c.Remedy())
			out = append(out, blocksPods(s.Capable.MutatingPolicies && c.Bond != placement.ByZone, runs))
		}
		if writers := volume.LastingWriters(users[claim]); len(writers) > 1 {
			out = append(out, finding(v1alpha1.ReasonWorkloadsShareClaim, "",
				"%s mount claim %s writable, and Holdfast lets different programs run together on one node: "+
					"if only one pod may write, use a claim with the access mode ReadWriteOncePod", strings.Join(writers, " and "), volume.Claim))
		}
	}
	return out
}

func (s *subject) nextCopy(c *placement.Copy) string {
	switch {
	case !s.Capable.MutatingPolicies:
		return "from Kubernetes 1.36 on " + c.Outlook()
	case s.App.Spec.Mode == v1alpha1.ModeObserve:
		return "in mode Enforce " + c.Outlook()
	default:
		return c.Outlook()
	}
}

func (s *subject) allowCopiesFindings() []v1alpha1.Finding {
	if guardedapp.CopyPolicyOf(&s.App) != guardedapp.CopyPolicyInvalid {
		return nil
	}
	const longestValue = 40
	return []v1alpha1.Finding{finding(v1alpha1.ReasonAllowCopiesInvalid, "", `annotation %s is %q, which allows nothing: set it to "true", or remove it`,
		v1alpha1.AnnotationAllowCopies, foreign.Cut(s.App.Annotations[v1alpha1.AnnotationAllowCopies], longestValue))}
}
