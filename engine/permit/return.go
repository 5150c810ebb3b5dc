// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the acts that end an incident. None of them needs an app's consent, because an incident has to end also after its
// apps were deleted or have changed their mode.

// troubleIsOver requires that Kubernetes can be left alone with the node's pods.
func (c Case) troubleIsOver() error {
	return oneOf(c.kubeletIsBack(), c.bootIsOver(), c.nodeIsRetired())
}

// kubeletIsBack requires a kubelet that works, in a boot that was never fenced.
func (c Case) kubeletIsBack() error {
	return all(c.kubeletWorks(), c.kubeletIsOwn(), c.bootNotFenced())
}

func (c Case) kubeletIsOwn() error {
	return need(!c.OtherMachine(), "the kubelet is another machine's")
}

func (c Case) kubeletWorks() error {
	endsPods := c.Node.Ready == evidence.ReadyFalse && !c.Node.RuntimeDown
	return all(
		need(c.Node.Exists(), "there is no Node"),
		need(c.Lease.Read && c.Lease.Moved, "the kubelet was not seen to renew its Lease"),
		need(!c.leaseLate(), "the kubelet's Lease is late"),
		need(c.Node.Ready == evidence.ReadyTrue || endsPods, "the kubelet does not report that it can run or end pods"),
	)
}

// bootNotFenced accepts a taint that is left from an earlier boot, whose incident was deleted.
func (c Case) bootNotFenced() error {
	return all(
		need(!c.Journal.ProofRecorded, "this boot was declared lost"),
		need(!c.Node.FencedTaint || c.Node.FencedTaintOutdated, "this boot has the fenced taint"),
	)
}

// bootIsOver requires that the machine has booted again. The boot of another machine says nothing about the first one, which then
// must have been replaced, or proven lost and emptied.
func (c Case) bootIsOver() error {
	return oneOf(c.rebooted(), c.machineReplaced(), c.machineEmptied())
}

func (c Case) rebooted() error {
	return all(
		need(!c.SameBoot(), "the Node shows no other boot"),
		need(!c.OtherMachine(), "the new boot is another machine's"),
	)
}

// machineEmptied requires a recorded proof, and that every pod and held volume of that machine is released.
func (c Case) machineEmptied() error {
	return all(
		c.nameIsTaken(),
		need(c.Journal.ProofRecorded, "the first machine was not proven lost"),
		need(c.allReleased(), "a writer of the first machine may be left"),
	)
}

// allReleased leaves out the pods that came to the node later.
func (c Case) allReleased() bool {
	return c.Listed && !slices.ContainsFunc(c.Unreleased(), func(writer evidence.Writer) bool {
		heldVolume := !writer.IsPod() && writer.Labelled
		cameLater := c.Journal.PodsKnown && !slices.Contains(c.Journal.UnreleasedPods, writer.UID)
		return heldVolume || !cameLater
	})
}

// machineReplaced requires a statement that the first machine is gone, now that another has its name: a person's, or the rule of a
// trusted cloud that a name has one machine. Every app must accept it, because it ends the holds of all.
func (c Case) machineReplaced() error {
	return oneOf(c.replacedAtProvider(), c.anyAttestation(func(a evidence.Attestation) error {
		accepted := c.attestationCounts(a, c.Settings.Least.demand())
		for _, app := range c.Settings.Apps {
			accepted = all(accepted, c.attestationCounts(a, app.demand()))
		}
		return all(accepted, c.noAttestationRefuted(), c.replacedSince(a.Source(), a.FirstSeen))
	}))
}

func (c Case) nameIsTaken() error {
	return need(c.OtherMachine(), "no other machine has the Node's name")
}

func (c Case) replacedAtProvider() error {
	return all(
		need(c.Machine.Owner.UniqueNames, "two machines of this pool can have one name"),
		c.providerIsTrusted(),
		c.replacedSince(c.Replacement(), c.Node.MachineSince),
	)
}

// replacedSince requires that the first machine has not claimed the Node back. Its kubelet would do so with its next status.
func (c Case) replacedSince(by evidence.Source, stated evidence.Instant) error {
	known := c.ReportOf(by)
	_, agentHeard := c.AgentHeardSince(stated)
	settled := max(ownDuration(c.Lease), c.Settings.Fence.ConfirmAfter)
	return all(
		c.nameIsTaken(),
		need(stated >= c.Node.MachineSince, "the statement is older than the other machine"),
		need(c.At.Sub(c.Node.MachineSince) >= settled, "the other machine has only just taken the name"),
		need(!agentHeard && known.OutlivedBy == "", "the first machine's witness agent was heard since"),
		c.noPowerSince(stated, known),
	)
}

// nodeIsRetired requires a node that was emptied after a proof, and whose Node or machine no longer exists.
func (c Case) nodeIsRetired() error {
	nodeDeleted := c.Node.Read && c.Node.Missing
	return all(
		need(c.Journal.Step == evidence.StepResolved || c.Journal.Step == evidence.StepRecovering && c.allReleased(),
			"the incident has not released everything"),
		need(c.Journal.ProofRecorded, "the incident has no proof"),
		need(nodeDeleted || c.deviceReadsGone(), "the Node and its machine still exist"),
	)
}

// EndIncident allows the incident to be closed or retired. The holds that are left would then belong to no incident, and the
// next one would know nothing of this machine.
func (c Case) EndIncident() (IncidentEnd, error) {
	nothingLeft := need(c.Listed && len(c.Unreleased()) == 0, "a writer may be left on the node")
	return grant(IncidentEnd{c.Journal.Name}, oneOf(nothingLeft, c.troubleIsOver()))
}

// Untaint allows the fenced taint to be removed, so that the node gets pods again.
func (c Case) Untaint() (Return, error) {
	return grant(Return{c.Host.Node}, all(
		oneOf(c.bootIsOver(), c.kubeletIsBack()),
		need(!slices.ContainsFunc(c.Journal.Attempts, c.mayStillPowerOff), "an Off command may still take effect"),
	))
}

func (c Case) mayStillPowerOff(command evidence.Attempt) bool {
	if !command.Unsettled() || command.Detach {
		return false
	}
	return !command.EffectOverdue && !c.PowerOf(command.Method).OffOrGone()
}
