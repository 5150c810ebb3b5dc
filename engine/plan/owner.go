// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// planEvictability lets others evict the held pods that would keep the owner of a machine from destroying it. Such a
// controller drains first, and skips a pod only once it is terminating. The pod stays held until there is proof. These
// actions come first, because an irreversible action must be the last one of a plan.
func (m *planner) planEvictability() {
	if !m.seen.Journal.Open() || !m.seen.Listed || m.closesIncident() {
		return
	}
	var steps []Action
	for _, w := range m.seen.Unreleased() {
		switch stays := m.whyNotEvictable(w); {
		case w.Evictable && stays != "":
			steps = append(steps, Action{Kind: RefuseEviction, Target: w.UID, Because: stays})
		case !w.Evictable && stays == "" && m.whyEvictable(w) != "":
			steps = append(steps, Action{Kind: AllowEviction, Target: w.UID, Because: m.whyEvictable(w)})
		}
	}
	m.out.Actions = append(steps, m.out.Actions...)
}

// whyNotEvictable says why nobody may evict a pod, whatever its host does. It is empty if that depends on the host.
func (m *planner) whyNotEvictable(w evidence.Writer) string {
	own := m.policy.Of(w.App)
	switch {
	case !w.Held || !w.Running: // Kubernetes takes a terminating pod without a running container for ended, and detaches its volumes
		return "it is not held, or its last status shows no running container"
	case own.Paused || own.OnLoss != verdict.Act:
		return "its app is paused, or has onHostLoss.action Hold"
	case m.found.Class == verdict.Healthy:
		return "its host is healthy"
	case m.anyProbe(w, m.appServes) && !m.limitPassed(own):
		return "it serves"
	default:
		return ""
	}
}

// whyEvictable says why others may evict a pod now. It is empty if they may not.
func (m *planner) whyEvictable(w evidence.Writer) string {
	own, owner := m.policy.Of(w.App), m.seen.Machine.Owner.Name
	failed := func(a evidence.App) bool { return m.appFailedFor(a, own.ConfirmAfter) }
	switch step := m.seen.Journal.Step; {
	case m.limitPassed(own):
		return fmt.Sprintf("the host has not been repaired within %s (onKubeletFailure.allowEvictionAfterSeconds)", own.EvictAfter)
	case owner == "" || m.seen.Journal.ProofRecorded:
		return ""
	case step == evidence.StepHolding && m.leaseLate() && m.anyProbe(w, failed):
		return "the kubelet does not report, the application does not serve, and " + owner + " may replace the machine"
	case m.found.Class == verdict.Silent && m.policy.SilenceConfirmed(m.seen) && m.cannotFence():
		return "the host's silence is confirmed, Holdfast cannot switch it off, and " + owner + " may replace the machine"
	default:
		return ""
	}
}

// limitPassed reports whether a living host has held its pods for as long as the app allows.
func (m *planner) limitPassed(own verdict.Settings) bool {
	return own.EvictAfter > 0 && m.seen.Journal.Step == evidence.StepHolding && m.seen.Journal.StepFor >= own.EvictAfter && !m.seen.InMaintenance()
}

// cannotFence reports whether this plan wants an Off command that no device may give.
func (m *planner) cannotFence() bool {
	r, _ := m.refusalOf("Fence")
	return r.By == "ModeShadow" || slices.Contains([]string{BlockNoMethod, BlockUnsettledAttempt, BlockBudgetSpent}, m.out.BlockedBy)
}

// anyProbe reports whether the probes of a pod pass the test.
func (m *planner) anyProbe(w evidence.Writer, test func(evidence.App) bool) bool {
	return slices.ContainsFunc(m.seen.Apps, func(a evidence.App) bool { return a.PodUID == w.UID && test(a) })
}

// providerHint says what the machine's provider has to do with a host that cannot be fenced, as a sentence that follows
// another.
func (m *planner) providerHint() string {
	switch {
	case m.found.ProofRefuted:
		return ""
	case strings.Contains(m.found.MissingForProof, verdict.ReportsGone):
		return ". Also, " + m.found.MissingForProof
	case m.policy.Trusts(m.seen.Host) && !m.seen.Journal.Distrusts(evidence.MethodProvider):
		return ". Or terminate the instance: the pods move once " + m.seen.Host.Provider() + verdict.ReportsGone
	default:
		return ""
	}
}
