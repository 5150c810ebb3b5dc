// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file tells the storage and Kubernetes not to wait for a host that is proven to be down (docs/concepts/fencing.md#after-the-proof).
// No release depends on any of it.

// hostIsDown reports whether this snapshot proves that nothing runs on the host, and an app wants Holdfast to act on it.
func (f *Facts) hostIsDown() bool {
	return f.seen.Asked == evidence.AllAsked && f.found.Class == verdict.Lost && f.found.Proof.Fresh && f.seen.Journal.Open() && f.seen.SameBoot() &&
		!f.found.Proof.OnlyVolumes && !f.seen.Journal.OnlyVolumesCut && !f.ProvenHostMayRun() && f.policy.Any(verdict.Settings.Enforced)
}

// endWaits ends the Leases of the host's leaders, and bans its storage clients. It comes before the first Detach,
// which needs an attacher that leads. The Leases come first, because a ban needs a leader too.
func (p *planner) endWaits() {
	if !p.hostIsDown() || p.SparesMachine() {
		return
	}
	if p.seen.Journal.ProofRecorded { // the proof is journalled first
		for _, lease := range p.seen.Storage.Leaders {
			p.add(Action{Kind: EndLease, Target: lease})
		}
	}
	if p.machineIsGone() || p.seen.Node.Missing {
		return // its addresses may be given to another machine at any time
	}
	for _, b := range p.seen.Storage.Bans {
		if b.State == evidence.BanIntended && p.whyLift(b) == none {
			p.add(Action{Kind: RequestBan, Target: b.Class})
		}
	}
	if p.seen.Storage.FencedBefore {
		return // the end of another ban would lift that one too
	}
	for _, c := range p.seen.Storage.Clients {
		intend := Action{Kind: IntendBan, Target: c.Class}
		known := slices.ContainsFunc(p.seen.Storage.Bans, func(b evidence.Ban) bool { return b.Class == c.Class })
		if !known && len(p.seen.BannableAddresses(c.Class)) > 0 && !slices.Contains(p.out.Actions, intend) {
			p.add(intend)
		}
	}
}

// markNotReady does at once what the node lifecycle controller does after its grace period. It waits until the plan has
// no step of the release left, so that it delays none.
func (p *planner) markNotReady() {
	last := p.out.LastAction().Kind
	releasing := last == TaintOutOfService || last == DeletePod ||
		slices.ContainsFunc(p.out.Actions, func(a Action) bool { return a.Kind == LetAttachmentEnd })
	if !p.hostIsDown() || !p.seen.Journal.ProofRecorded || p.seen.Node.Ready != evidence.ReadyTrue || !p.seen.SameHost() || releasing {
		return
	}
	at := len(p.out.Actions)
	if last.Irreversible() {
		at--
	}
	p.out.Actions = slices.Insert(p.out.Actions, at, Action{Kind: MarkNotReady})
}

func (f *Facts) machineIsGone() bool {
	return f.seen.Journal.MachineGone() || f.found.Proof.Strength == evidence.StrengthGone || f.deviceReadsGone()
}

// whyLift says why a ban has to end before the incident does. It is none if the ban stays. A boot that was declared lost
// and shows life keeps its ban, which is all that stops its writers.
func (f *Facts) whyLift(b evidence.Ban) Reason {
	switch {
	case b.State.Ended():
		return none
	case b.State == evidence.BanLifting:
		return LiftUnconfirmed
	case f.found.ProofRefuted, f.BansMustStay():
		return none
	case f.machineIsGone():
		return AddressIsFree
	case f.found.ReturnAttested:
		return ReturnedAsTwin
	case b.TakenBy != "":
		return AddressTaken
	default:
		return none
	}
}

// liftStaleBans lifts the bans that may hit another host.
func (p *planner) liftStaleBans() {
	for _, b := range p.seen.Storage.Bans {
		if why := p.whyLift(b); why != none {
			p.lift(b, why)
		}
	}
}

// liftBans lifts all bans, so that the incident can end.
func (p *planner) liftBans() {
	if p.BansMustStay() {
		p.out.Next = nextReturn
		p.meet(Obstacle{Kind: BanMustStay})
		return
	}
	for _, b := range p.seen.Storage.Bans {
		if !b.State.Ended() {
			p.lift(b, BannedBootEnded)
		}
	}
	if p.out.Obstacle.Kind == NoObstacle {
		p.out.Next = nextSuspect
	}
}

// liftWithin is how long the end of a ban may take before a human is told.
const liftWithin = time.Minute

func (p *planner) lift(b evidence.Ban, why Reason) {
	if !slices.ContainsFunc(p.out.Actions, func(a Action) bool { return a.Kind == LiftBan && a.Target == b.Class }) {
		p.add(Action{Kind: LiftBan, Target: b.Class, Why: why})
	}
	if b.State == evidence.BanLifting && b.For >= liftWithin {
		p.meet(Obstacle{Kind: BanNotLifted, Ban: b.Class})
	}
}

// stillBanned: The node's addresses are still on Ceph's blocklist, where Holdfast had put them. Holdfast calls this a
// ban.
//
// What ends it: csi-addons confirms that the addresses are off the blocklist. A ban that is the node's fence is lifted
// only once the node's boot is known to have ended. See docs/guides/ceph.md#when-a-ban-ends.
//
// Implementation: The incident must not end before that, because nothing else would lift the ban.
var stillBanned = check[*Facts]{name: CheckStillBanned, when: func(f *Facts) bool {
	return slices.ContainsFunc(f.seen.Storage.Bans, func(b evidence.Ban) bool { return !b.State.Ended() })
}}

// bannedByDriver: ceph-csi has put the node on Ceph's blocklist by itself, so new pods could not mount their volumes
// there.
//
// What ends it: Five minutes have passed since the last volume was detached. See
// docs/guides/ceph.md#a-ban-that-ceph-csi-sets-by-itself.
//
// Implementation: Ceph has one entry for an address, so the end of Holdfast's own ban ends the driver's too.
var bannedByDriver = check[*Facts]{name: CheckBannedByDriver, when: func(f *Facts) bool {
	s := f.seen.Storage
	lifted := slices.ContainsFunc(s.Bans, func(b evidence.Ban) bool { return b.State == evidence.BanLifted })
	return s.DriverBanLeft > 0 && !lifted
}}

// beforeRetired refuses to end the incident of a host that will not return.
var beforeRetired = checks[*Facts]{stillBanned}

// afterProofWithin limits the writes of this file's actions in one round. They only make a failover faster, so they may not
// hold it up.
const afterProofWithin = time.Second

// AfterProofWithin returns how long such an action may take, after the round has used some time for others. On a slow API
// server each gets the time for two writes, which is less than the wait that it saves. So does the end of a ban, without
// which the host cannot return.
func (d *Decision) AfterProofWithin(action Action, used time.Duration) time.Duration {
	if d.Seen.WriteLag > 0 || action.Kind == LiftBan {
		return afterProofWithin + 2*evidence.MaxLag
	}
	return afterProofWithin - used
}
