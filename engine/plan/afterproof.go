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

// This file tells the storage and Kubernetes not to wait for a host that is proven to be down (docs/spec/after-proof.md).
// No release depends on any of it.

// hostIsDown reports whether this snapshot proves that nothing runs on the host, and an app wants Holdfast to act on it.
func (m *planner) hostIsDown() bool {
	return m.found.Class == verdict.Lost && m.found.Proof.Fresh && m.seen.Journal.Open() && m.seen.SameBoot() &&
		!m.found.Proof.OnlyVolumes && !m.seen.Journal.OnlyVolumesCut && !m.provenByDetach() && m.policy.Any(verdict.Settings.Enforced)
}

// endWaits ends the Leases of the host's CSI controllers, and bans its storage clients. It comes before the first Detach,
// which needs an attacher that leads. The Leases come first, because a ban needs a leader too.
func (m *planner) endWaits() {
	if !m.hostIsDown() {
		return
	}
	because := "the host is down, so the storage need not wait for it"
	if m.seen.Journal.ProofRecorded { // the proof is journalled first
		for _, lease := range m.seen.Storage.Leaders {
			m.add(Action{Kind: EndLease, Target: lease, Because: because})
		}
	}
	if m.machineIsGone() || m.seen.Node.Missing {
		return // its addresses may be given to another machine at any time
	}
	for _, b := range m.seen.Storage.Bans {
		if b.State == evidence.BanIntended && m.whyLift(b) == "" {
			m.add(Action{Kind: RequestBan, Target: b.Class, Because: because})
		}
	}
	for _, c := range m.seen.Storage.Clients {
		intend := Action{Kind: IntendBan, Target: c.Class, Because: because}
		known := slices.ContainsFunc(m.seen.Storage.Bans, func(b evidence.Ban) bool { return b.Class == c.Class })
		if !known && len(m.seen.BannableAddresses(c.Class)) > 0 && !slices.Contains(m.out.Actions, intend) {
			m.add(intend)
		}
	}
}

// markNotReady does at once what the node lifecycle controller does after its grace period. It waits until the plan has
// no step of the release left, so that it delays none.
func (m *planner) markNotReady() {
	last := m.out.LastAction().Kind
	if !m.hostIsDown() || !m.seen.Journal.ProofRecorded || m.seen.Node.Ready != evidence.ReadyTrue || !m.seen.SameHost() || last == TaintOutOfService || last == DeletePod {
		return
	}
	at := len(m.out.Actions)
	if last.Irreversible() {
		at--
	}
	m.out.Actions = slices.Insert(m.out.Actions, at, Action{Kind: MarkNotReady, Because: "the host is down, so Kubernetes need not wait for it"})
}

func (m *planner) machineIsGone() bool {
	return m.seen.Journal.MachineGone || m.found.Proof.Strength == evidence.StrengthGone || m.deviceReadsGone()
}

// whyLift says why a ban has to end before the incident does. It is empty if the ban stays. A boot that was declared lost
// and shows life keeps its ban, which is all that stops its writers.
func (m *planner) whyLift(b evidence.Ban) string {
	switch {
	case b.State.Ended():
		return ""
	case b.State == evidence.BanLifting:
		return "the end of the ban is not confirmed yet"
	case m.found.ProofRefuted:
		return ""
	case m.machineIsGone():
		return "the machine does not exist any more, and another may get its address"
	case b.TakenBy != "":
		return "host " + b.TakenBy + " has the banned address now"
	default:
		return ""
	}
}

// liftStaleBans lifts the bans that may hit another host.
func (m *planner) liftStaleBans() {
	for _, b := range m.seen.Storage.Bans {
		if because := m.whyLift(b); because != "" {
			m.lift(b, because)
		}
	}
}

// liftBans lifts all bans, so that the incident can end.
func (m *planner) liftBans() {
	for _, b := range m.seen.Storage.Bans {
		if !b.State.Ended() {
			m.lift(b, "the boot that was banned has ended")
		}
	}
	if m.out.Blocked == "" {
		m.out.Next = nextSuspect
	}
}

// liftWithin is how long the end of a ban may take before a human is told.
const liftWithin = time.Minute

func (m *planner) lift(b evidence.Ban, because string) {
	if !slices.ContainsFunc(m.out.Actions, func(a Action) bool { return a.Kind == LiftBan && a.Target == b.Class }) {
		m.add(Action{Kind: LiftBan, Target: b.Class, Because: because})
	}
	if b.State == evidence.BanLifting && b.For >= liftWithin {
		m.block(BlockBanNotLifted, describeBan(b)+". Repair csi-addons and the CSI driver, and keep the ClusterRole holdfast-blocklist bound")
	}
}

func describeBan(b evidence.Ban) string {
	return strings.TrimSuffix(fmt.Sprintf("the host's ban from the storage is not lifted (NetworkFence %s): %s", b.Object, b.Failure), ": ")
}

// stillBanned refuses to end an incident whose ban is not seen to be lifted. Nothing else would lift it.
var stillBanned = check{name: "StillBanned", when: func(m *planner) (string, bool) {
	for _, b := range m.seen.Storage.Bans {
		if !b.State.Ended() {
			return describeBan(b), true
		}
	}
	return "", false
}, onRefusal: (*planner).liftBans}

// bannedByDriver keeps pods from a host that cannot mount their volumes yet. Ceph has one entry for an address, so the
// end of Holdfast's own ban ends the driver's too.
var bannedByDriver = check{name: "BannedByDriver", when: func(m *planner) (string, bool) {
	s := m.seen.Storage
	lifted := slices.ContainsFunc(s.Bans, func(b evidence.Ban) bool { return b.State == evidence.BanLifted })
	return fmt.Sprintf("ceph-csi keeps the host banned for another %s, because pod %s has --enable-fencing", s.DriverBanLeft.Round(time.Second), s.DriverBan),
		s.DriverBanLeft > 0 && !lifted
}}

// beforeRetired refuses to end the incident of a host that will not return.
var beforeRetired = []check{stillBanned}
