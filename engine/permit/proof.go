// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says when the evidence proves that the incident's boot cannot write any more.

const (
	// offGrace is how long a machine may still answer after its device first reads Off.
	offGrace = evidence.Instant(time.Second)
	// quietBeforeOff is how long a node must have been silent before a reading of Off.
	quietBeforeOff = 3 * time.Second
)

// demand is what a proof has to satisfy.
type demand struct {
	strength evidence.Strength
	// silence is how long the node must have been silent if a person, a provider or a watchdog states its loss.
	silence time.Duration
	// overridable is true if an attestation with an override counts whatever its strength.
	overridable bool
	// fresh is true if a device must have been read within evidence.FreshFor.
	fresh bool
	// writer is the pod or volume that the proof is to release, or nil.
	writer *evidence.Writer
}

func (a App) demand() demand {
	return demand{strength: a.MinimumProof, silence: a.ConfirmAfter, overridable: true}
}

// RecordProof allows the journal to say that there is a proof of this kind. Some app must accept the proof, and it must be as
// strong as its kind claims.
func (c Case) RecordProof(kind evidence.ProofKind) (Recording, error) {
	claimed := demand{strength: kind.Strength(), silence: c.Settings.Least.ConfirmAfter}
	return grant(Recording{c.Host, kind}, all(c.proven(c.Settings.Least.demand()), c.proven(claimed)))
}

// proven requires a proof that satisfies the demand. The taint keeps the next boot from starting the pods, so without it a
// proof about this boot would not be enough.
func (c Case) proven(d demand) error {
	return all(
		need(d.strength != evidence.StrengthNone, "no proof is accepted"),
		c.allIsRead(),
		need(c.SameBoot(), "the Node is in another boot"),
		need(!c.OtherMachine(), "the Node names another machine"),
		need(c.Node.FencedTaint, "the Node lacks the fenced taint"),
		oneOf(c.cutOffByMethods(d), c.statedLost(d)),
	)
}

// allIsRead requires a complete look at an open incident. An empty field would otherwise read as "nothing speaks against it".
func (c Case) allIsRead() error {
	return all(
		need(c.Journal.Open(), "no incident is open"),
		need(c.Asked == evidence.AllAsked, "a source of evidence was not asked"),
		need(c.Node.Exists(), "the Node is missing or unread"),
		need(c.Lease.Read, "the kubelet's Lease is unread"),
		need(c.Listed, "the node's pods are not listed"),
	)
}

// cutOffByMethods requires fencing methods that are verified to be off, and that together cut off every volume of every writer.
func (c Case) cutOffByMethods(d demand) error {
	var off []evidence.Power
	var each []error
	for _, method := range c.Power {
		missing := c.verifiedOff(method, d)
		each = append(each, missing)
		if missing == nil {
			off = append(off, method)
		}
	}
	return all(
		need(len(c.Power) > 0, "the node has no fencing method"),
		oneOf(each...),
		need(evidence.UncutVolume(c.Unreleased(), off) == "", "the methods that are off leave a volume out"),
	)
}

// verifiedOff requires a reading of Off that is later than the taint and than an accepted Off command. A method that detaches
// or bans reads Off once the storage has confirmed that. The node may then live on, so its signs of life do not matter.
func (c Case) verifiedOff(method evidence.Power, d demand) error {
	spared := d.writer != nil && slices.Contains(method.Spares, d.writer.UID)
	verified := all(
		need(method.State.OffOrGone(), "the method does not read Off"),
		need(method.Identity == evidence.IdentityMatches, "the method that reads Off may be another machine's"),
		need(c.SameHost(), "the Node does not name the method's machine"),
		need(method.Proves() >= d.strength, "the method's proof is too weak"),
		need(!spared, "the ban does not cover the pod"),
		need(method.At >= c.Node.FencedTaintSince, "the method was read before the taint"),
		need(method.State == evidence.PowerGone || c.readAfterCommand(method), "the method was not read after an accepted Off command"),
		need(!d.fresh || method.Fresh(c.At), "the reading of Off is too old"),
	)
	if verified != nil || method.Detaches {
		return verified
	}
	return all(c.offIsBelieved(method), c.hadChanceToContradict(method))
}

func (c Case) readAfterCommand(method evidence.Power) bool {
	for _, command := range slices.Backward(c.Journal.Attempts) {
		if command.Method == method.Method && command.Accepted() {
			return method.At >= command.StateSince
		}
	}
	return false
}

// offIsBelieved requires that nothing contradicts a device's reading of Off.
func (c Case) offIsBelieved(device evidence.Power) error {
	return all(
		need(!c.Journal.Distrusts(device.Method), "the device has given a false reading in this incident"),
		need(!c.MayOnlySleep(device), "the machine may only sleep"),
		need(!c.Caught(device), "the device has read Off before while the node ran"),
		need(silentSince(c.AsSent(), device.OffSince+offGrace), "the node has shown life since its device reads Off"),
		need(!c.bootHeardSince(c.firstOff(device)+offGrace), "this boot was heard after its device had read Off"),
		need(silentSince(c.Snapshot, device.At-evidence.Instant(quietBeforeOff)), "the node has shown life just before the reading"),
		need(!c.contradictedByDevice(device), "another device of the machine reads On"),
	)
}

// firstOff is when the device first read Off in this boot. A boot that was off does not come back.
func (c Case) firstOff(device evidence.Power) evidence.Instant {
	return cmp.Or(c.OffReport(device).First, device.OffSince)
}

// contradictedByDevice reports whether a trusted device for the same thing reads On, or last did after this one read Off.
func (c Case) contradictedByDevice(off evidence.Power) bool {
	return slices.ContainsFunc(c.Power, func(other evidence.Power) bool {
		wasOn := !other.State.OffOrGone() && other.WasOnSince(off.OffSince, c.OffReport(off))
		counts := mayCoverSame(off, other) && !c.Journal.Distrusts(other.Method)
		return counts && (other.SaysOn() || wasOn)
	})
}

// mayCoverSame is false for a device of the whole machine beside one of certain volumes, which can be cut off while the machine is on.
func mayCoverSame(a, b evidence.Power) bool {
	unknown := func(p evidence.Power) bool { return !p.Covers("") && len(p.CoversDrivers) == 0 }
	switch {
	case unknown(a) || unknown(b):
		return true
	case a.Covers("") || b.Covers(""):
		return a.Covers("") && b.Covers("")
	default:
		return slices.ContainsFunc(a.CoversDrivers, b.Covers)
	}
}

// hadChanceToContradict requires that a node which ran in spite of the reading would have been heard by now. A kubelet renews its
// Lease after a quarter of the Lease's duration, and gets another thirty-second for the request.
func (c Case) hadChanceToContradict(device evidence.Power) error {
	kubeletOverdue := c.Lease.Missing || c.Lease.Age > ownDuration(c.Lease)*9/32+c.Lease.Lag
	portSilentSinceOff := c.PortSilent() && c.Port.Asked >= device.OffSince
	return all(
		need(c.leaseLate() || portSilentSinceOff, "the kubelet's port was not probed since the reading"),
		need(kubeletOverdue, "the node's next Lease renewal is not due yet"),
		need(!device.Covers("") || !c.agentMayBeWriting(device), "the node's witness agent may have written its Lease after the reading"),
		need(!device.Covers("") || !c.isolatedAgentMayPause(), "the next write of the node's isolated witness agent is not due yet"),
		c.noWitnessHears(),
	)
}

// isolatedAgentMayPause reports whether an agent that is cut off may be between two updates of its Lease. It gets a second for the request.
func (c Case) isolatedAgentMayPause() bool {
	lease := c.AgentLease
	isolated := c.AgentReports.Enabled && c.IsThisBoot(lease.BootID) && !lease.Heartbeat
	return isolated && lease.Age <= lease.Interval+time.Second+c.WriteLag
}

// agentMayBeWriting reports whether an update of the agent's Lease cannot be dated to before the reading of Off. Only the next
// update, or its absence, then tells.
func (c Case) agentMayBeWriting(device evidence.Power) bool {
	lease := c.AgentLease
	ofThisBoot := c.AgentReports.Enabled && lease.BootID == c.Host.BootID
	mayBeLater := lease.Moved && lease.NotAfter > c.firstOff(device)+offGrace
	nextOverdue := lease.Age >= lease.Interval+quietBeforeOff+c.WriteLag
	return ofThisBoot && mayBeLater && !nextOverdue
}
