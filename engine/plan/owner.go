// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// planEvictability lets others evict the held pods that would keep the owner of a machine from destroying it. Such a
// controller drains first, and skips a pod only once it is terminating. The pod stays held until there is proof. These
// actions come first, because an irreversible action must be the last one of a plan.
func (p *planner) planEvictability() {
	if !p.seen.Journal.Open() || !p.seen.Listed || p.closesIncident() {
		return
	}
	var steps []Action
	for _, w := range p.seen.Unreleased() {
		switch stays := p.whyNotEvictable(w); {
		case w.Evictable && stays != "":
			steps = append(steps, Action{Kind: RefuseEviction, Target: w.UID, Because: stays})
		case !w.Evictable && stays == "" && p.whyEvictable(w) != "":
			steps = append(steps, Action{Kind: AllowEviction, Target: w.UID, Because: p.whyEvictable(w)})
		}
	}
	p.out.Actions = append(steps, p.out.Actions...)
}

// whyNotEvictable says why nobody may evict a pod, whatever its host does. It is empty if that depends on the host.
func (p *planner) whyNotEvictable(w evidence.Writer) string {
	own := p.policy.Of(w.App)
	switch {
	case !w.Held || !w.Running: // Kubernetes takes a terminating pod without a running container for ended, and detaches its volumes
		return "it is not held, or its last status shows no running container"
	case own.Paused || own.OnLoss != verdict.Act:
		return "its app is paused, or has onHostLoss.action Hold"
	case p.found.Class == verdict.Healthy:
		return "its node is healthy"
	case p.anyProbe(w, p.appServes) && !p.limitPassed(own):
		return "it serves"
	default:
		return ""
	}
}

// whyEvictable says why others may evict a pod now. It is empty if they may not.
func (p *planner) whyEvictable(w evidence.Writer) string {
	own, owner := p.policy.Of(w.App), p.seen.Machine.Owner.Name
	failed := func(a evidence.App) bool { return p.appFailedFor(a, own.ConfirmAfter) }
	switch step := p.seen.Journal.Step; {
	case p.limitPassed(own):
		return fmt.Sprintf("the node has not been repaired within %s (onKubeletFailure.allowEvictionAfterSeconds)", own.EvictAfter)
	case owner == "" || p.seen.Journal.ProofRecorded:
		return ""
	case step == evidence.StepHolding && p.leaseLate() && p.anyProbe(w, failed):
		return "the kubelet does not report, the application does not serve, and " + owner + " may replace the machine"
	case p.found.Class == verdict.Silent && p.policy.SilenceConfirmed(p.seen) && p.cannotFence():
		return "the node's silence is confirmed, Holdfast cannot switch it off, and " + owner + " may replace the machine"
	case p.found.Class == verdict.Silent && p.policy.SilenceConfirmed(p.seen) && p.seen.Machine.Owner.MayRemove && p.awaitsReboot():
		return "the node's silence is confirmed, it gets time to come back, and " + owner + " may be removing the machine"
	default:
		return ""
	}
}

// limitPassed reports whether a living host has held its pods for as long as the app allows.
func (p *planner) limitPassed(own verdict.Settings) bool {
	return own.EvictAfter > 0 && p.seen.Journal.Step == evidence.StepHolding && p.seen.Journal.StepFor >= own.EvictAfter && !p.seen.InMaintenance()
}

// cannotFence reports whether this plan wants an Off command that no device may give.
func (p *planner) cannotFence() bool {
	r, _ := p.refusalOf("Fence")
	return r.By == "ModeShadow" || r.By == MayBeBooting || r.By == Rebooting || slices.Contains([]string{BlockNoMethod, BlockUnsettledAttempt, BlockBudgetSpent}, p.out.BlockedBy)
}

// awaitsReboot reports whether this plan gives the host time to come back by itself.
func (p *planner) awaitsReboot() bool {
	r, _ := p.refusalOf("Fence")
	return slices.ContainsFunc(duringReboot, func(c check) bool { return c.name == r.By })
}

// stoppedAtMost is how long a machine stays off whose owner would never replace it. The owner gets that time to do so after all,
// as Karpenter does with an interruption queue.
const stoppedAtMost = 15 * time.Minute

// abandoned reports whether the machine has been off for longer than that.
func (p *planner) abandoned() bool {
	return p.seen.Machine.Owner.LeavesStopped && p.seen.Journal.StepFor >= stoppedAtMost
}

// anyProbe reports whether the probes of a pod pass the test.
func (p *planner) anyProbe(w evidence.Writer, test func(evidence.App) bool) bool {
	return slices.ContainsFunc(p.seen.Apps, func(a evidence.App) bool { return a.PodUID == w.UID && test(a) })
}

// providerHint says what the machine's provider has to do with a host that cannot be fenced, as a sentence that follows
// another.
func (p *planner) providerHint() string {
	switch {
	case p.found.ProofRefuted:
		return ""
	case strings.Contains(p.found.MissingForProof, verdict.ReportsGone):
		return ". Also, " + p.found.MissingForProof
	case p.policy.Trusts(p.seen.Host) && !p.seen.Journal.Distrusts(evidence.MethodProvider):
		return ". Or terminate the instance: the pods move once " + p.seen.Host.Provider() + verdict.ReportsGone
	default:
		return ""
	}
}
