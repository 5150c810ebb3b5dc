// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the commands of an incident to a fencing method.

// Cut allows a method to power off, reboot, ban or detach the incident's boot.
//
// Once a proof is recorded, that needs no further cause and no consent. The boot's pods may run elsewhere by then, so a refusal
// would leave two writers.
func (c Case) Cut(name string) (Cut, error) {
	method := c.method(name)
	missing := all(
		need(c.Journal.Open(), "the node has no open incident"),
		need(c.SameHost(), "the Node does not name the incident's machine"),
		need(c.SameBoot(), "the incident's boot is over"),
		need(method.Identity == evidence.IdentityMatches, "the method may be another machine's"),
		need(!c.MayOnlySleep(method), "the machine has announced its sleep"),
	)
	if !c.Journal.ProofRecorded {
		missing = all(missing, c.mayBeginFence(method))
	}
	return grant(Cut{c.Host.Node, c.Host.BootID, name}, missing)
}

// Taint allows the fenced taint, which evicts the node's pods and stays until a reboot. After a proof, it is allowed for any Node
// of that name.
func (c Case) Taint() (Exclusion, error) {
	mayCut := slices.ContainsFunc(c.Power, func(method evidence.Power) bool {
		_, refusal := c.Cut(method.Method)
		return refusal == nil
	})
	isCut := slices.ContainsFunc(c.Power, func(method evidence.Power) bool {
		commanded := method.State == evidence.PowerGone || c.readAfterCommand(method)
		return commanded && c.readsOff(method) == nil
	})
	return grant(Exclusion{c.Host.Node}, oneOf(
		c.proofIsRecorded(),
		need(mayCut, "no method may cut the node off"),
		need(isCut, "no method has cut the node off"),
		c.statedLost(c.Settings.Least.demand()),
	))
}

// DeclareDown allows Holdfast to tell Kubernetes early that the node is down, and to end the Leases of its leaders.
func (c Case) DeclareDown() (Declaration, error) {
	return grant(Declaration{c.Host.Node}, all(c.proofIsRecorded(), c.proven(c.Settings.Least.demand())))
}

func (c Case) proofIsRecorded() error {
	return need(c.Journal.ProofRecorded, "the journal has no proof")
}

func (c Case) method(name string) evidence.Power {
	for _, method := range c.Power {
		if method.Method == name {
			return method
		}
	}
	return evidence.Power{}
}

// mayBeginFence has the conditions before there is a proof. A command to a method that is off already stops nothing, and only makes
// its reading a proof. So the wish of one app is enough for it.
func (c Case) mayBeginFence(method evidence.Power) error {
	fence := c.Settings.Fence
	someAppMoves := need(c.Settings.Least.Moves, "no app on the node allows its pods to be moved")
	down := c.saidToBeDown()
	return all(
		c.allIsRead(),
		need(!c.InMaintenance(), "the node is in maintenance"),
		someAppMoves,
		oneOf(c.readsOff(method), all(
			oneOf(need(fence.IfSilent, "an app on the node does not allow a fence"), down),
			oneOf(c.fellSilent(), c.nothingServes(), c.podIsStuck(), down, c.wentOffAfterCommand()),
			need(fence.WithoutApproval || c.Journal.Approved, "nobody has approved the fence"),
			need(fence.BudgetLeft, "the fence budget is spent"),
		)),
	)
}

// fellSilent requires more than the absence of signs of life. Those are also absent if the probes were always blocked, if only an
// address has left the node, or if the manager has lost its routes.
func (c Case) fellSilent() error {
	portUnread := c.Port.Answer == evidence.AnswerUnread && c.WasReachable(c.Port.ProbeHistory)
	return all(
		c.silenceConfirmed(c.Settings.Fence.ConfirmAfter),
		need(!portUnread, "the kubelet's port has answered before, and could not be probed"),
		need(len(c.SilentSources()) > 0, "nothing but the Lease has fallen silent"),
	)
}

func (c Case) readsOff(method evidence.Power) error {
	off := need(method.State.OffOrGone(), "the method is not off already")
	if method.Detaches {
		return off
	}
	return all(off, c.offIsBelieved(method))
}

// saidToBeDown requires a device for the whole machine that reads Off, or a statement that some app accepts.
func (c Case) saidToBeDown() error {
	byDevice := slices.ContainsFunc(c.Power, func(device evidence.Power) bool {
		ofMachine := device.Covers("") && device.Identity == evidence.IdentityMatches
		return ofMachine && c.readsOff(device) == nil
	})
	stated := c.statedLost(c.Settings.Least.demand()) == nil
	return need(byDevice || stated, "nothing says that the node is down")
}

// wentOffAfterCommand requires that a device has read Off after a command of this incident, and not On since. The fence is then
// completed by another method, although that device cannot be read any more.
func (c Case) wentOffAfterCommand() error {
	wentOff := slices.ContainsFunc(c.Journal.Attempts, func(command evidence.Attempt) bool {
		device := c.method(command.Method)
		return command.Accepted() && device.HasOff && device.LastOn <= device.LastOff
	})
	return need(wentOff, "no earlier command has powered the node off")
}

// nothingServes requires that the apps ask for the fence of a living node, and that all their probes have failed for ConfirmAfter.
func (c Case) nothingServes() error {
	fence := c.Settings.Fence
	mayServe := slices.ContainsFunc(c.Apps, func(app evidence.App) bool {
		failedFor := c.AppNotServingFor(app, c.leaseLate())
		return failedFor == 0 || failedFor < fence.ConfirmAfter
	})
	return all(
		need(fence.IfNotServing, "the apps do not ask for a fence when they fail"),
		need(len(c.Apps) > 0 && !mayServe, "an application on the node may serve"),
	)
}

func (c Case) podIsStuck() error {
	fence := c.Settings.Fence
	return all(
		need(fence.IfStuck, "the apps do not ask for a fence when a pod cannot end"),
		need(c.Stuck.For > 0 && c.Stuck.For >= fence.ConfirmAfter, "no pod has been stuck for long enough"),
	)
}

// PowerOn allows a method to power on the machine that this incident has powered off.
func (c Case) PowerOn(name string) (PowerBack, error) {
	return grant(PowerBack{c.Host.Node, name}, all(
		need(c.Journal.PowerBack.State != evidence.PowerBackNone, "this incident has not powered the node off"),
		need(c.method(name).Identity == evidence.IdentityMatches, "the device to power on may be another machine's"),
		c.nextBootIsKeptEmpty(),
	))
}

// CleanUp allows a method to remove what its Off command has left behind to keep the node off. That may power the node on, unless it
// runs already.
func (c Case) CleanUp(name string) (PowerBack, error) {
	runs := !c.SameBoot() || (c.Lease.Read && !c.leaseLate())
	return grant(PowerBack{c.Host.Node, name}, oneOf(need(runs, "the node does not run"), c.nextBootIsKeptEmpty()))
}

// nextBootIsKeptEmpty requires the recorded proof, which a boot would make impossible, and the taint that keeps the old pods from
// starting.
func (c Case) nextBootIsKeptEmpty() error {
	return all(
		need(c.Journal.ProofRecorded, "the fence has no proof yet"),
		need(c.SameMachine(), "the Node is not that of the fenced machine"),
		need(c.Node.FencedTaint, "the fenced taint was removed"),
		need(!c.InMaintenance(), "people may be working on the machine"),
	)
}
