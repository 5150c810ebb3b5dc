// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// check is one named reason not to do something. The name appears in status, in scenarios and in docs/spec/exits.md.
type check struct {
	name string
	// when returns why the check refuses, if it does.
	when func(*planner) (because string, refuses bool)
	// onRefusal, if set, adds to the plan: how a human can lift the refusal, or an earlier next look.
	onRefusal func(*planner)
}

// proofBeforeRelease is the only refusal of Reschedule, and it always applies: a pod stays on its host until there is
// proof. Only planLost and finishOldBoot plan DeletePod, the action that would move it.
const proofBeforeRelease = "ProofBeforeRelease"

// duringMaintenance refuses to start a fence while people work on the host, and for ConfirmAfter after that, so that
// the host can come back. A boot that was declared lost and shows life is fenced anyway, because a second writer may
// run.
var duringMaintenance = []check{
	{name: "Maintenance", when: func(m *planner) (string, bool) {
		work := m.seen.Maintenance
		if m.seen.InMaintenance() {
			return fmt.Sprintf("the host is in maintenance for another %s", work.Left.Round(time.Second)), !m.found.ProofRefuted
		}
		return fmt.Sprintf("maintenance ended %s ago; the host gets %s to come back", (-work.Left).Round(100*time.Millisecond), m.policy.ConfirmAfter),
			work.Set && -work.Left < m.policy.ConfirmAfter && !m.found.ProofRefuted
	}},
}

// beforeFence refuses to fence a host if the manager may be cut off, too little is known, or a peer still hears the
// host.
var beforeFence = []check{
	{name: "Blind", when: func(m *planner) (string, bool) {
		return m.because(), m.found.Class == verdict.Blind && !m.found.Attested && !m.found.MachineGone
	}},
	{name: "Unknown", when: func(m *planner) (string, bool) {
		removed := m.found.MachineRemoved && m.found.Rule() == BlockNotObservable // a human has seen the machine
		return m.because(), m.found.Class == verdict.Unknown && !m.found.ProofRefuted && !removed
	}, onRefusal: func(m *planner) {
		m.out.Next = nextSuspect
		switch rule := m.found.Rule(); rule {
		case BlockNodeMissing:
			m.block(rule, "the Node object is gone while the incident is open: let the machine register again, or create a Node of that name by hand"+m.removalHint())
		case BlockNotObservable:
			m.block(rule, "the host does not report, and nobody can tell whether it lives: if it runs, restart its kubelet or reboot it; if it is dead, "+m.switchOffAdvice()+
				". For the next time, open port 10250 or a probe's port to the manager, or enable agents (spec.witness.enabled of the GuardConfig)"+m.removalHint())
		case BlockOtherMachine:
			m.block(rule, "another machine has taken the Node's name, and the first one may still write: power it off by hand"+m.removalHint())
		case BlockDeviceContradicted:
			m.block(rule, "the fence device reads Off while the host shows life: repair the device, or power the host off by hand")
		}
	}},
	{name: "WitnessHears", when: func(m *planner) (string, bool) {
		words, heard := m.seen.HeardByPeer()
		return words, heard && m.found.Class == verdict.Silent // a living host is fenced only if its apps ask for it
	}, onRefusal: func(m *planner) { m.out.Next = nextSuspect }},
}

// beforeSilentFence refuses to fence a silent host whose device does not read Off.
var beforeSilentFence = []check{
	{name: "ConfirmAfter", when: func(m *planner) (string, bool) {
		silent, after := m.seen.SilentFor(), m.policy.ConfirmAfter
		return fmt.Sprintf("silent for %s of %s", silent.Round(100*time.Millisecond), after), silent < after
	}},
	{name: "LeaseNotLate", when: func(m *planner) (string, bool) {
		return fmt.Sprintf("the lease is %s old and may still be renewed", m.seen.Lease.Age.Round(100*time.Millisecond)), !m.policy.LeaseLate(m.seen.Lease)
	}},
	{name: "NoContrast", when: func(m *planner) (string, bool) {
		return "no other host has reported since this host's report was due: the manager may be cut off", !m.policy.HasContrast(m.seen)
	}},
	{name: "NoQuorum", when: func(m *planner) (string, bool) {
		return fmt.Sprintf("%d of %d agents on other hosts have probed this host without an answer; more than half must", m.seen.PeerProbesUnanswered(), m.seen.AgentReports.Expected), !m.seen.PeerQuorum()
	}},
}

// beforeStuckFence refuses to fence a host because a pod on it cannot end.
var beforeStuckFence = []check{
	{name: "StorageFailsElsewhere", when: func(m *planner) (string, bool) {
		other := m.seen.Stuck.FailsElsewhere
		return "pod " + other + " on another host fails too, so the storage is probably at fault and not this host", other != "" && !m.fenceUnderway()
	}},
}

// beforeLivingFence refuses to fence a host that shows life.
var beforeLivingFence = []check{
	{name: "ConfirmAfter", when: func(m *planner) (string, bool) {
		lasted, after := m.hostFaultFor(), m.policy.ConfirmAfter
		return fmt.Sprintf("the host has had its fault for %s of %s", lasted.Round(100*time.Millisecond), after), lasted < after && !m.fenceUnderway()
	}, onRefusal: func(m *planner) { m.out.Next = nextSuspect }},
	{name: "EtcdQuorum", when: func(m *planner) (string, bool) {
		c := m.seen.Cluster.ControlPlane
		return fmt.Sprintf("only %d other of the %d hosts of the control plane are well, so etcd would lose its quorum without this one", c.OthersUp, c.Members),
			c.NeedsHost() && !m.fenceUnderway()
	}},
}

// beforeOff refuses every Off command. The last two checks do not stop a proof that needs no device (see fence).
var beforeOff = []check{
	{name: "NothingToRelease", when: func(m *planner) (string, bool) {
		// A host that was switched off gets its power back only after the proof.
		return "no guarded writer is left on the host", len(m.seen.Unreleased()) == 0 && !m.found.ProofRefuted && !m.commandedAndOff()
	}},
	{name: "ModePaused", when: func(m *planner) (string, bool) {
		return "an app on the host is paused", m.policy.Paused && !m.overrulesApps()
	}},
	{name: "ActionHold", when: func(m *planner) (string, bool) {
		return "onHostLoss.action is Hold", m.policy.OnLoss != verdict.Act && !m.found.ProofRefuted && !m.overrulesApps()
	}, onRefusal: (*planner).blockedByHold},
	{name: "NodeIdentity", when: func(m *planner) (string, bool) {
		if !m.seen.Node.Read {
			return "the Node cannot be read", true
		}
		return fmt.Sprintf("the Node names machine %q (uid %s), the incident machine %q (uid %s)", m.seen.Node.SystemUUID, m.seen.Node.UID,
			m.seen.Host.SystemUUID, m.seen.Host.NodeUID), !m.seen.SameHost() || !m.seen.SameBoot()
	}, onRefusal: func(m *planner) {
		m.block(BlockOtherMachine, "the Node object does not name the machine of the incident: reboot that machine, so that it registers again"+m.removalHint())
	}},
	{name: "UnsettledAttempt", when: func(m *planner) (string, bool) {
		return m.describeUnsettled(), m.unsettled() && !m.canPassUnsettled()
	}, onRefusal: func(m *planner) {
		m.out.Next = nextFencing
		m.blockedByAttempt()
	}},
}

// beforeOffByMethod refuses an Off command by the chosen method.
var beforeOffByMethod = []check{
	{name: "OffNotSettled", when: func(m *planner) (string, bool) {
		return m.method.Method + " was commanded off, and has to read Off for a moment longer", m.offPending(m.method)
	}, onRefusal: func(m *planner) { m.out.Next = nextSuspect }},
	{name: "ModeShadow", when: func(m *planner) (string, bool) {
		return "an app on the host is in mode Shadow", m.policy.Shadow && !m.overrulesApps()
	}},
	{name: "ApprovalManual", when: func(m *planner) (string, bool) {
		return "onHostLoss.approval is Manual, and nobody has approved", m.policy.ManualApproval && m.changesState() && !m.seen.Journal.Approved && !m.found.ProofRefuted
	}, onRefusal: func(m *planner) {
		m.out.ApprovalRequired = true
		m.block(BlockAwaitingApproval, "the Off command needs approval: look at the host, then approve")
	}},
	{name: "Budget", when: func(m *planner) (string, bool) {
		// A boot that was declared lost and shows life is fenced at once, because a second writer may run.
		return fmt.Sprintf("%d other hosts were switched off within the window, and the budget is %d", m.budget.Used, m.budget.Max), m.changesState() && !m.budget.Left() && !m.found.ProofRefuted
	}, onRefusal: func(m *planner) {
		m.out.BudgetExhausted = true
		m.block(BlockBudgetSpent, fmt.Sprintf("the fence budget is spent (%d of %d hosts): find out why so many hosts are lost, "+
			"then raise fenceBudget.count of the GuardConfig, or wait", m.budget.Used, m.budget.Max))
	}},
}

// byOwnSettings refuses to let the chosen writer go because of the settings of its own app.
var byOwnSettings = []check{
	{name: "ModePaused", when: func(m *planner) (string, bool) {
		return "app " + m.writer.App + " is paused", m.policy.Of(m.writer.App).Paused
	}},
	{name: "ModeShadow", when: func(m *planner) (string, bool) {
		return "app " + m.writer.App + " is in mode Shadow", m.policy.Of(m.writer.App).Shadow
	}},
	{name: "ActionHold", when: func(m *planner) (string, bool) {
		return "onHostLoss.action of app " + m.writer.App + " is Hold", m.policy.Of(m.writer.App).OnLoss != verdict.Act
	}, onRefusal: (*planner).blockedByHold},
}

// beforeRelease refuses to release the chosen writer although there is proof.
var beforeRelease = []check{
	{name: "ProofNotAccepted", when: func(m *planner) (string, bool) {
		own := m.policy.Of(m.writer.App)
		return fmt.Sprintf("the proof is %s, and app %s asks for %s and %s of silence", m.found.Proof.Strength, m.writer.App, own.MinimumProof, own.ConfirmAfter), !m.found.Proof.Satisfies(own)
	}},
	{name: "ForeignFinalizer", when: func(m *planner) (string, bool) {
		return "the pod is kept only by finalizers that are not Holdfast's", !m.needsOutOfService() && m.writer.Removed && m.writer.UID != ""
	}, onRefusal: func(m *planner) {
		m.block(BlockForeignFinalizer, "pods of the lost host are deleted but kept by finalizers that are not Holdfast's: find out who set them, and have them removed")
	}},
	{name: "RestorePoint", when: (*planner).awaitedSnapshot, onRefusal: (*planner).takeRestorePoints},
}

func (m *planner) blockedByHold() {
	m.block(BlockActionHold, "onHostLoss.action is Hold, so pods stay on the host: bring the host back, or set FenceAndMigrate")
}

// beforeReturn refuses to close an incident (invariant I8).
var beforeReturn = []check{
	{name: "UnsettledAttempt", when: func(m *planner) (string, bool) {
		return m.describeUnsettled(), m.unsettled()
	}, onRefusal: (*planner).blockedByAttempt},
	{name: "NotCleanedUp", when: func(m *planner) (string, bool) {
		method, failure := m.keepsHostOff()
		return strings.TrimSuffix("method "+method+" still has the order to keep the host off: "+failure, ": "), method != ""
	}, onRefusal: (*planner).cleanUp},
	{name: "NotHeard", when: func(m *planner) (string, bool) {
		return "the manager has not yet seen the kubelet renew its lease and report Ready", !m.kubeletHealthy()
	}},
	{name: "SameBoot", when: func(m *planner) (string, bool) {
		return "the host still runs the boot that was commanded off", m.seen.SameBoot() && m.wasFenced()
	}, onRefusal: func(m *planner) {
		m.block(BlockSameBoot, "the host runs on in the boot that was commanded off: reboot it")
	}},
	{name: "OldPods", when: func(m *planner) (string, bool) {
		old := m.oldWriters()
		return fmt.Sprintf("%d pods of the old boot are still there", len(old)), m.seen.Journal.ProofRecorded && m.seen.Node.FencedTaint && len(old) > 0
	}, onRefusal: func(m *planner) { m.out.Next = nextRelease }},
	{name: "StillAttached", when: func(m *planner) (string, bool) {
		// Without the fenced taint, the new boot may have started the pods again. Their volumes are then attached
		// rightly.
		left := m.attachmentsExcept(func(app string) bool { return m.policy.Of(app).Paused })
		return describeAttached(left), m.seen.Journal.ProofRecorded && m.seen.Node.FencedTaint && len(left) > 0
	}},
	stillBanned, // after SameBoot, and after StillAttached because a detach may ban the host again
	bannedByDriver,
}

// beforeRecovering refuses to end the step Releasing.
var beforeRecovering = []check{
	{name: "StillAttached", when: func(m *planner) (string, bool) { return describeAttached(m.toDetach()), len(m.toDetach()) > 0 }},
}

// beforeResolved refuses to end the step Recovering.
var beforeResolved = []check{
	{name: "NotServingYet", when: func(m *planner) (string, bool) {
		return cmp.Or(m.seen.SuccessorObstacle, "not every application serves elsewhere yet"), !m.recovered()
	}},
}

// Refusals lists all refusals: what is refused, and by which check.
func Refusals() []Refusal {
	out := []Refusal{{What: "Reschedule", By: proofBeforeRelease}}
	for _, group := range checkGroups {
		for _, b := range *group.checks {
			out = append(out, Refusal{What: group.what, By: b.name})
		}
	}
	return out
}

var checkGroups = []struct {
	what   string
	checks *[]check
}{
	{"Fence", &duringMaintenance}, {"Fence", &duringReboot},
	{"Fence", &beforeFence}, {"Fence", &beforeSilentFence}, {"Fence", &repairGrace}, {"Fence", &beforeStuckFence}, {"Fence", &beforeLivingFence}, {"Fence", &beforeOff}, {"Fence", &beforeOffByMethod}, {"Release", &byOwnSettings}, {"Release", &beforeRelease}, {"Return", &beforeReturn},
	{"Recover", &beforeRecovering}, {"Resolve", &beforeResolved}, {"Retire", &beforeRetired}, {"Repair", &beforeRepair}, {"SwitchOn", &beforeSwitchOn},
}

// refused runs the checks in order. It records the first one that refuses, and skips the others.
func (m *planner) refused(what string, checks []check) bool {
	return m.refusedFor(what, m.seen.Host.Node, checks)
}

// releaseRefused chooses a writer, and runs checks for it.
func (m *planner) releaseRefused(w evidence.Writer, checks []check) bool {
	m.writer = w
	return m.refusedFor("Release", strings.TrimPrefix(w.Namespace+"/"+w.Name, "/"), checks)
}

func (m *planner) refusedFor(what, target string, checks []check) bool {
	for _, b := range checks {
		because, refuses := b.when(m)
		if !refuses {
			continue
		}
		m.refuse(what, target, b.name, because)
		m.out.Next = nextHeld
		if b.onRefusal != nil {
			b.onRefusal(m)
		}
		return true
	}
	return false
}

func (m *planner) unsettled() bool {
	_, yes := m.firstUnsettled()
	return yes
}

func (m *planner) firstUnsettled() (evidence.Attempt, bool) {
	for _, a := range m.seen.Journal.Attempts {
		if a.Unsettled() {
			return a, true
		}
	}
	return evidence.Attempt{}, false
}

// canPassUnsettled reports whether another device may be commanded although attempts are open. Their calls must have
// ended, their effects be overdue, and their devices be configured and unreadable. An Off that comes late cannot do harm
// until the host returns, and the open attempts refuse that (beforeReturn).
func (m *planner) canPassUnsettled() bool {
	for _, a := range m.seen.Journal.Attempts {
		if a.Unsettled() && (!a.CallEnded || !a.EffectOverdue || !m.cannotBeRead(a.Method)) {
			return false
		}
	}
	return slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return m.isOff(p) || m.offPending(p) || m.whyUnusable(p) == "" })
}

// cannotBeRead reports whether the method's device is configured, and was asked without a usable answer.
func (m *planner) cannotBeRead(method string) bool {
	return slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.Method == method }) && m.power(method) == evidence.PowerUnread && !m.beingRead(method)
}

func (m *planner) beingRead(method string) bool {
	return slices.ContainsFunc(m.seen.Power, func(p evidence.Power) bool { return p.Method == method && p.BeingRead })
}

func (m *planner) describeUnsettled() string {
	a, _ := m.firstUnsettled()
	if a.Detach {
		return fmt.Sprintf("command %s by %s is %s, and the CSI drivers have not confirmed yet that the volumes are detached", a.ID, a.Method, a.State)
	}
	if m.stopping(a.Method) {
		return fmt.Sprintf("Off command %s by %s is %s, and the machine is stopping", a.ID, a.Method, a.State)
	}
	return fmt.Sprintf("Off command %s by %s is %s, and its effect is not known yet", a.ID, a.Method, a.State)
}

// blockedByAttempt tells a human what to do about an attempt that no reading will settle.
func (m *planner) blockedByAttempt() {
	a, yes := m.firstUnsettled()
	if !yes || m.power(a.Method) != evidence.PowerUnread || m.beingRead(a.Method) {
		return
	}
	if a.EffectOverdue || (a.State != evidence.AttemptAccepted && a.CallEnded) {
		m.block(BlockUnsettledAttempt, fmt.Sprintf("the effect of Off command %s by %s is not known, and %s%s", a.ID, a.Method, m.whyUnread(a.Method), m.attestationHint()))
	}
}

// whyUnread says why the device of a commanded method cannot be read, and what to do about it.
func (m *planner) whyUnread(method string) string {
	for _, p := range m.seen.Power {
		switch {
		case p.Method != method:
		case p.Detaches && slices.ContainsFunc(m.seen.Attachments, evidence.Attachment.BeingDetached):
			return p.UnreadReason + ". Repair the CSI driver or its storage, so that the volumes are detached"
		case p.Detaches:
			return p.UnreadReason + ": reboot the host"
		case p.UnreadReason != "" && p.State == evidence.PowerUnread:
			return fmt.Sprintf("%s cannot be read (%s): repair the device", method, p.UnreadReason)
		default:
			return method + " cannot be read: repair the device"
		}
	}
	switch {
	case m.seen.NoMethodReason != "":
		return m.seen.NoMethodReason
	case len(m.seen.Power) == 0:
		return "no FencingProfile selects this host any more: put it back"
	default:
		return "the FencingProfile does not name that device any more: put it back"
	}
}
