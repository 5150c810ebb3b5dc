// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the bans of a node from Ceph. Most bans only make a failover faster after another proof. They must be lifted
// as soon as another node has the address. A ban that is the node's fence is all that keeps its boot from writing.

// Ban allows the incident's boot to be banned after another proof. A ban in order to get a proof is a [Case.Cut].
func (c Case) Ban() (Cut, error) {
	return grant(Cut{node: c.Host.Node, bootID: c.Host.BootID}, all(
		need(c.Journal.ProofRecorded, "the ban follows no proof"),
		need(c.SameBoot(), "the ban would hit the next boot"),
	))
}

// LiftBan allows the node's ban of one class to be lifted. Ceph has one entry for an address, so a fence keeps all bans. A
// lifting that has begun is completed.
func (c Case) LiftBan(class string) (Lift, error) {
	var begun, isFence bool
	for _, ban := range c.Storage.Bans {
		lifting := ban.State == evidence.BanLifting
		begun = begun || (lifting && ban.Class == class)
		isFence = isFence || (ban.IsFence && !lifting && !ban.State.Ended())
	}
	switch {
	case begun:
		return Lift{c.Host.Node}, nil
	case isFence:
		return grant(Lift{c.Host.Node}, c.bootCannotRun())
	default:
		return grant(Lift{c.Host.Node}, need(!c.provenBootLives(), "the boot that was declared lost is alive"))
	}
}

// bootCannotRun requires that no process of the banned boot can run again. A deleted Node says nothing about that.
func (c Case) bootCannotRun() error {
	poweredOff := all(
		need(len(c.Journal.Distrusted) == 0, "a proof or a reading was false in this incident"),
		oneOf(
			need(c.Journal.Proof.Strength() >= evidence.StrengthPowerOff, "no proof that the machine is off is recorded"),
			c.proven(demand{strength: evidence.StrengthPowerOff}),
		),
	)
	return oneOf(
		c.rebooted(),
		poweredOff,
		c.replacedAtProvider(),
		c.anyAttestation(c.attestsEndOfBoot),
	)
}

// attestsEndOfBoot requires an attestation that the machine runs under another name, or is out of service for good. A plain one is
// not enough, because the ban costs nothing while it is right.
func (c Case) attestsEndOfBoot(a evidence.Attestation) error {
	silence := c.Settings.Least.ConfirmAfter
	if a.ReturnedAs != "" {
		return c.attestedLost(a, demand{strength: evidence.StrengthAttested, silence: silence})
	}
	nodeDeleted := all(
		need(c.Node.Missing, "the Node still exists"),
		need(silentSince(c.Snapshot, a.FirstSeen), "the removed machine has shown life since"),
	)
	return all(
		c.attestationCounts(a, demand{strength: evidence.StrengthGone}),
		oneOf(nodeDeleted, c.replacedSince(a.Source(), a.FirstSeen)),
	)
}

// provenBootLives reports whether the boot has been heard after its proof, and after the first Off of every trusted device.
func (c Case) provenBootLives() bool {
	if !c.Journal.ProofRecorded || !c.Journal.Proof.RefutedByLife() {
		return false
	}
	since := c.Journal.ProvenSince
	for _, device := range c.Power {
		if device.HasOff && !c.Journal.Distrusts(device.Method) {
			since = max(since, c.firstOff(device))
		}
	}
	stillInBoot := c.SameBoot() && !c.Node.Missing
	return stillInBoot && c.bootHeardSince(since+offGrace)
}

// Leftover is a ban whose incident was deleted. Banned is what its NetworkFence says of the banned boot.
type Leftover struct {
	Banned  evidence.Host
	IsFence bool
}

// LiftLeftover allows such a ban to be lifted once its boot has ended or its Node is gone. One that is a fence ends only when the
// same machine has booted again.
func LiftLeftover(ban Leftover, nodes []evidence.Host) (Lift, error) {
	i := slices.IndexFunc(nodes, func(node evidence.Host) bool { return node.Node == ban.Banned.Node })
	if i < 0 {
		return grant(Lift{ban.Banned.Node}, need(!ban.IsFence, "no Node shows that the fenced machine has booted again"))
	}
	node := nodes[i]
	return grant(Lift{node.Node}, all(
		need(node.BootID != "" && node.BootID != ban.Banned.BootID, "the Node may be in the banned boot"),
		need(!ban.IsFence || node.SystemUUID == ban.Banned.SystemUUID, "the Node is not that of the banned machine"),
	))
}
