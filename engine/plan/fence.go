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

// fenceUnderway reports whether an Off command may have been accepted, unless it is known to have had no effect.
func (m *planner) fenceUnderway() bool { return m.unsettled() || m.wasFenced() }

// wasFenced reports whether the boot of the incident is known to have been commanded off.
func (m *planner) wasFenced() bool {
	j := m.seen.Journal
	if j.ProofRecorded || !m.seen.Node.FencedTaintOutdated && (m.seen.Node.FencedTaint || m.seen.Node.OwnOutOfService()) {
		return true
	}
	for _, a := range j.Attempts {
		if a.Accepted() {
			return true
		}
	}
	return false
}

// planLiving holds the pods of a living host. It fences the host if no application serves and all apps ask for that.
func (m *planner) planLiving(notServing verdict.Reaction, because string) {
	if notServing != verdict.Act || !m.noAppServes() || m.mayComeBack() || m.refused("Fence", repairGrace) || m.refused("Fence", beforeLivingFence) {
		m.hold()
		m.repair()
		return
	}
	m.out.Next = nextHeld
	if m.openHold() {
		m.fence(because)
	}
}

// fencedBecauseStuck fences a host on which a pod cannot end, if all apps ask for that, and reports whether it does.
// Otherwise nothing is held: that would keep the other pods from leaving the host in order.
func (m *planner) fencedBecauseStuck() bool {
	p := m.policy
	if m.found.Rule() != verdict.RulePodCannotEnd || !p.FenceIfStuck || p.Paused || p.Shadow || p.OnLoss != verdict.Act {
		return false
	}
	if m.mayComeBack() || m.refused("Fence", beforeStuckFence) || m.refused("Fence", beforeLivingFence) || !m.openHold() {
		return false
	}
	m.fence(m.seen.Stuck.What + " (onApplicationFailure.whenPodCannotEnd: Fence)")
	return true
}

// hostFaultFor returns how long the fault of a living host has lasted at least. A kubelet may have failed just before its
// next renewal was due.
func (m *planner) hostFaultFor() time.Duration {
	if m.found.Rule() == verdict.RulePodCannotEnd {
		return m.seen.Stuck.For
	}
	return max(m.seen.Journal.OpenFor, m.seen.Lease.Age-verdict.RenewalDueAfter(m.seen.Lease))
}

// overrulesApps reports whether a fence goes on although an app is against it. A host that is off already costs that app
// nothing. One that was declared lost and shows life may be the second writer of an app that has moved.
func (m *planner) overrulesApps() bool {
	off := m.found.LossStatedBy != "" || slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.Covers("") && slices.Contains(m.found.ReadsOff, p.Method) })
	off = off && !slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.SaysOn() && !m.seen.Journal.Distrusts(p.Method) })
	return m.policy.AnyMoves() && (m.found.ProofRefuted || off && len(m.policy.ToRelease(m.seen)) > 0)
}

// mayComeBack reports whether no fence is started because the host is down on purpose, or gets time to come back
// by itself. A fence that was started before is completed, and a machine that is gone does not come back.
func (m *planner) mayComeBack() bool {
	return !m.fenceUnderway() && !m.found.MachineGone && (m.refused("Fence", duringMaintenance) || m.refused("Fence", duringReboot))
}

// noAppServes reports whether every application has failed for ConfirmAfter. An application that never answered may
// serve.
func (m *planner) noAppServes() bool {
	return len(m.seen.Apps) > 0 && !slices.ContainsFunc(m.seen.Apps, func(a evidence.App) bool { return !m.appFailedFor(a, m.policy.ConfirmAfter) })
}

// appFailedFor reports whether an application is known not to have served for that long, and no peer gets an answer.
func (m *planner) appFailedFor(a evidence.App, span time.Duration) bool {
	silent := m.seen.AppNotServingFor(a, m.leaseLate())
	return silent > 0 && silent >= span && (a.TCPOnly || m.seen.AppFailsForPeers(a.PodUID))
}

// planSilent holds the pods, and fences the host once its loss is confirmed: by a device that reads Off, or by silence
// while other hosts report.
func (m *planner) planSilent() {
	m.out.Next = nextSuspect
	if m.found.Class == verdict.Unknown && !m.seen.Journal.Open() && m.kubeletReports() {
		return // an application fails, and the host was not probed yet
	}
	if !m.openHold() {
		if m.seen.Listed {
			m.out.Next = nextHealthy // the host has no guarded pods
		}
		return
	}
	if m.found.ProofRefuted {
		m.fence(m.because())
		return
	}
	if m.found.Rule() == "NodeMissing" && len(m.seen.Unreleased()) == 0 && !m.unsettled() {
		m.advance(evidence.StepRetired, "the Node was removed, and no guarded pod was left on it")
		return
	}
	if m.mayComeBack() {
		if m.found.Class == verdict.Silent { // its loss has to be confirmed again
			m.advance(evidence.StepSuspected, m.because())
		}
		return
	}
	if m.refused("Fence", beforeFence) {
		return
	}
	confirmed := m.found.Rule() == "PowerReadsOff" || m.found.LossStatedBy != "" || m.wasReadOff()
	if !confirmed && m.refused("Fence", beforeSilentFence) {
		m.out.Next = nextSuspect
		if left := m.policy.ConfirmAfter - m.seen.SilentFor(); left > 0 {
			m.out.Next = min(m.out.Next, left)
		}
		if !m.fenceUnderway() { // the incident never goes back to Suspected after a command or proof
			m.advance(evidence.StepSuspected, m.because())
		}
		return
	}
	m.fence(m.because())
}

// fence sends one Off command by the first usable method, or continues with an earlier command.
func (m *planner) fence(because string) {
	m.out.Next = nextFencing
	if !m.fenceUnderway() && m.seen.Journal.Step != evidence.StepFencing {
		m.advance(evidence.StepConfirmed, because)
	}
	offRefused := m.refused("Fence", beforeOff)
	if offRefused && (m.found.LossStatedBy == "" || m.out.BlockedBy != BlockUnsettledAttempt && m.out.BlockedBy != BlockOtherMachine) {
		return
	}
	step, ok := m.nextProofAction(because, !offRefused)
	if !ok || step.Kind == SwitchOff && m.refused("Fence", duringMaintenance) {
		return
	}
	if m.refused("Fence", beforeOffByMethod) {
		if m.lastRefusal().By == "ModeShadow" {
			m.out.ShadowActions = append(m.out.ShadowActions, step)
		}
		return
	}
	step.TaintNode = step.Kind == SwitchOff && m.readsOffUntainted() || step.Detach && !m.seen.Node.FencedTaint
	m.add(step)
}

// readsOffUntainted reports whether the machine to be commanded off has a trusted reading of Off, and its Node no taint
// yet.
func (m *planner) readsOffUntainted() bool {
	return m.seen.Journal.Open() && !m.changesState() && m.method.Covers("") && !m.seen.Node.FencedTaint && !m.found.ProofRefuted
}

// nextProofAction returns the action that brings the proof closer. It is the taint if everything that has to be off is
// off, else another Off command. If no method can be used, or command is false, the statement of a human, a provider
// or the host's own watchdog replaces the devices.
func (m *planner) nextProofAction(because string, command bool) (Action, bool) {
	taint := Action{Kind: Taint, Because: because}
	if m.commandedAndOff() {
		return taint, !m.seen.Node.FencedTaint // the next reading after the taint is the proof
	}
	if command && m.found.LossStatedBy != evidence.MethodProvider { // nothing is left to command
		var ok bool
		if m.method, ok = m.chooseMethod(); ok {
			return Action{Kind: SwitchOff, Target: m.method.Method, Level: m.method.Level, Detach: m.method.Detaches, Because: because}, true
		}
	}
	if m.found.LossStatedBy == "" {
		return Action{}, false
	}
	m.block("", "")
	m.out.Next = nextFencing
	taint.Because = m.found.LossStatedBy
	return taint, !m.seen.Node.FencedTaint
}

// changesState reports whether the Off command may switch a machine off: its device does not read Off, or is not
// trusted.
func (m *planner) changesState() bool {
	return m.method.Method != "" && !slices.Contains(m.found.ReadsOff, m.method.Method)
}

// chooseMethod picks the method for the next command. Candidates are methods that are off, that have just gone off, or
// that can be used. It takes the fewest that together cut every volume of every writer, by level, and returns the first
// of them that is not off. If a host that was declared lost shows life, an untrusted method is better than none.
func (m *planner) chooseMethod() (evidence.Power, bool) {
	var can []evidence.Power
	why := ""
	for _, p := range m.seen.Power {
		not := m.whyUnusable(p)
		if not == "" || m.isOff(p) || m.offPending(p) { // for a pending one, the check OffNotSettled refuses the command
			can = append(can, p)
			continue
		}
		why = not
	}
	for _, p := range evidence.FewestMethods(m.seen.Unreleased(), can) {
		if !m.isOff(p) {
			return p, true
		}
	}
	m.out.Next = nextHeld
	if len(m.seen.Power) == 0 {
		m.block(BlockNoMethod, "no FencingProfile can be used for this host: "+m.whyNoMethod()+m.removalHint()+m.providerHint())
		return evidence.Power{}, false
	}
	if len(can) > 0 {
		why = strings.TrimPrefix(why+"; no usable method cuts volume "+evidence.UncutVolume(m.seen.Unreleased(), can), "; ")
	}
	if !slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.BeingRead }) {
		m.block(BlockNoMethod, "no fencing method can be used ("+why+"): "+m.remedyForMethods()+m.providerHint())
	}
	if m.found.ProofRefuted {
		for _, p := range m.seen.Power {
			if m.lastResort(p) {
				return p, true
			}
		}
	}
	return evidence.Power{}, false
}

// remedyForMethods says what a human can do if the host has fencing methods and none can be used.
func (m *planner) remedyForMethods() string {
	if m.found.ProofRefuted {
		return rebootRefuted
	}
	if on := m.deviceReadingOn(); on != "" && !m.seen.OtherMachine() {
		return fmt.Sprintf("correct that, or switch the host off by hand. If the machine is dead and %s goes on reading On, as the API of a failed hypervisor may, "+
			"take the host out of its FencingProfile and then attest its loss: no attestation counts while a device reads On", on)
	}
	return "correct that, or switch the host off by hand and attest it" + m.attestationHint()
}

// whyNoMethod says why no method is known, and what to do about it.
func (m *planner) whyNoMethod() string {
	if m.seen.NoMethodReason != "" {
		return m.seen.NoMethodReason
	}
	return "add one that selects it, or narrow those that overlap"
}

// whyUnusable says why a method cannot be commanded now. It returns "" if it can.
func (m *planner) whyUnusable(p evidence.Power) string {
	switch {
	case p.Identity == evidence.IdentityDiffers:
		return p.Method + " belongs to another machine"
	case p.Detaches && m.whyNotDetach(p) != "":
		return m.whyNotDetach(p)
	case p.State == evidence.PowerUnread:
		return p.Method + " cannot be read: " + p.UnreadReason
	case p.Identity == evidence.IdentityNeverOn:
		return p.Method + " does not name its machine, and it or one of its devices has never read On in this boot of the host, so it may be another machine's"
	case p.Identity != evidence.IdentityMatches:
		return p.Method + " does not say which machine it belongs to"
	case p.State == evidence.PowerGone:
		return p.Method + " knows no such machine any more"
	case m.seen.Journal.Distrusts(p.Method):
		return p.Method + " gave a false reading in this incident"
	case slices.Contains(m.found.Contradicted, p.Method):
		return p.Method + " reads Off while the host shows life"
	case p.WhyTooWeak(m.policy.MinimumProof) != "":
		return p.WhyTooWeak(m.policy.MinimumProof)
	case m.failedRecently(p.Method):
		return p.Method + " did not confirm the last two commands, and is tried again later"
	case p.State == evidence.PowerOff && m.offAccepted(p.Method):
		return p.Method + " was commanded off and reads Off, but other evidence contradicts it"
	case p.State == evidence.PowerOn && m.countAttempts(p.Method, evidence.AttemptSuperseded) >= maxTries:
		return fmt.Sprintf("%s was given %d Off commands and they had no effect", p.Method, m.countAttempts(p.Method, evidence.AttemptSuperseded))
	default:
		return ""
	}
}

// offPending reports whether a device that was commanded off has read Off for less than offPendingFor, and meets all
// other conditions.
func (m *planner) offPending(p evidence.Power) bool {
	return p.WhyTooWeak(m.policy.MinimumProof) == "" && m.power(p.Method) == evidence.PowerOff && m.offAccepted(p.Method) && !m.seen.Journal.Distrusts(p.Method) &&
		!slices.Contains(m.found.Contradicted, p.Method) && !slices.Contains(m.found.Untrusted, p.Method) && p.At.Sub(p.OffSince) < offPendingFor
}

func (m *planner) lastResort(p evidence.Power) bool {
	state := m.power(p.Method)
	given := m.countAttempts(p.Method, evidence.AttemptAccepted, evidence.AttemptSettled, evidence.AttemptSuperseded)
	return !p.Detaches && (state == evidence.PowerOn || state == evidence.PowerOff) && given <= maxTries && !m.failedRecently(p.Method)
}
