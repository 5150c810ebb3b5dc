// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// planEvictability lets others evict the held pods that would keep the owner of a machine from destroying it. Such a
// controller drains first, and skips a pod only once it is terminating. The pod stays held until there is proof. These
// actions come first, because an irreversible action must be the last one of a plan.
func (p *planner) planEvictability() {
	if !p.seen.Journal.Open() || !p.seen.Listed || p.out.ClosesIncident() {
		return
	}
	wait := p.out.fenceWait()
	var steps []Action
	for _, w := range p.seen.Unreleased() {
		pod := p.ofWriter(w)
		switch stays, goes := pod.whyNotEvictable(), pod.whyEvictable(wait); {
		case w.Evictable && stays != none:
			steps = append(steps, Action{Kind: RefuseEviction, Target: w.UID, Why: stays})
		case !w.Evictable && stays == none && goes != none:
			steps = append(steps, Action{Kind: AllowEviction, Target: w.UID, Why: goes})
		}
	}
	p.out.Actions = append(steps, p.out.Actions...)
}

// whyNotEvictable says why nobody may evict a pod, whatever its host does. It is none if that depends on the host.
func (f writerFacts) whyNotEvictable() Reason {
	own := f.own()
	switch {
	case !f.writer.Held || !f.writer.Running: // Kubernetes takes a terminating pod without a running container for ended, and detaches its volumes
		return NotHeldOrNotRunning
	case own.Paused || own.OnLoss != verdict.Act:
		return AppHolds
	case f.found.Class == verdict.Healthy:
		return NodeHealthy
	case f.anyProbe(AppFacts.Serves) && !f.limitPassed():
		return PodServes
	default:
		return none
	}
}

// whyEvictable says why others may evict a pod now. It is none if they may not.
func (f writerFacts) whyEvictable(wait fenceWait) Reason {
	own, owner := f.own(), f.seen.Machine.Owner.Name
	failed := func(a AppFacts) bool { return a.failedFor(own.ConfirmAfter) }
	switch step := f.seen.Journal.Step; {
	case f.limitPassed():
		return NotRepairedInTime
	case owner == "" || f.seen.Journal.ProofRecorded:
		return none
	case step == evidence.StepHolding && f.LeaseLate() && f.anyProbe(failed):
		return OwnerReplacesFailed
	case f.found.Class == verdict.Silent && f.policy.SilenceConfirmed(f.seen) && wait.noDeviceMay:
		return OwnerReplacesUnfenced
	case f.found.Class == verdict.Silent && f.policy.SilenceConfirmed(f.seen) && f.seen.Machine.Owner.MayRemove && wait.forReboot:
		return OwnerMayRemove
	default:
		return none
	}
}

// limitPassed reports whether a living host has held its pods for as long as the app allows.
func (f writerFacts) limitPassed() bool {
	limit := f.own().EvictAfter
	return limit > 0 && f.seen.Journal.Step == evidence.StepHolding && f.seen.Journal.StepFor >= limit && !f.seen.InMaintenance()
}

// fenceWait says why a plan does not fence.
type fenceWait struct {
	// noDeviceMay is true if it wants an Off command that no device may give.
	noDeviceMay bool
	// forReboot is true if it gives the host time to come back by itself.
	forReboot bool
}

func (p Plan) fenceWait() fenceWait {
	r, _ := p.RefusalOf(IntentFence)
	withheld := slices.Contains([]CheckName{CheckModeShadow, MayBeBooting, Rebooting}, r.By)
	blocked := slices.Contains([]ObstacleKind{NoMethod, UnsettledAttempt, BudgetSpent}, p.Obstacle.Kind)
	return fenceWait{noDeviceMay: withheld || blocked, forReboot: r.By.AwaitsReboot()}
}

// StoppedAtMost is how long a machine stays off whose owner would never replace it. The owner gets that time to do so after all,
// as Karpenter does with an interruption queue.
const StoppedAtMost = 15 * time.Minute

// abandoned reports whether the machine has been off for longer than that.
func abandoned(seen *evidence.Snapshot) bool {
	return seen.Machine.Owner.LeavesStopped && seen.Journal.StepFor >= StoppedAtMost
}
