// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Round is one look, one decision, and the actions that followed.
type Round struct {
	Seen  evidence.Snapshot
	Found verdict.Result
	Plan  plan.Plan
	Done  []plan.Action
	// Events say what else happened since the last round.
	Events []string
}

// Plan looks and makes a plan, but does not act.
func (w *Simulation) Plan() Round {
	found, seen := w.Decide()
	return Round{Seen: seen, Found: found, Plan: plan.Make(found, seen, w.budgetNow())}
}

// Act carries out a plan as the manager does: first the reversible actions, then a second look and a second plan, then
// the irreversible action if the second plan still has it (invariants I6, I9).
func (w *Simulation) Act() (r Round) {
	w.observe(true)
	defer w.checkResetWindow()
	defer func() { r.Events, w.messages = w.messages, nil }()
	r = w.Plan()
	w.recordVerdict(r)
	for _, s := range r.Plan.Actions {
		if s.Kind.Irreversible() {
			break
		}
		w.doReversible(s, r.Found)
		r.Done = append(r.Done, s)
	}
	w.noteShutdown(r.Seen.Shutdown())
	last := r.Plan.LastAction()
	if !last.Kind.Irreversible() {
		return r
	}
	w.observe(true)
	again := w.Plan().Plan.Actions
	same := func(s plan.Action) bool { return s.Kind == last.Kind && s.Target == last.Target }
	if slices.ContainsFunc(again, same) {
		w.doIrreversible(last)
		r.Done = append(r.Done, last)
	}
	return r
}

// noteShutdown journals an announced shutdown when it is first seen, and forgets one that was canceled.
func (w *Simulation) noteShutdown(s evidence.Shutdown) {
	switch {
	case !s.Announced || !w.journal.Open():
		w.shutdownAt = 0
	case w.shutdownAt == 0:
		w.shutdownAt = w.now
	}
}

// recordVerdict records the change from the last verdict to this one.
func (w *Simulation) recordVerdict(r Round) {
	class := r.Found.Class.String()
	if w.lastVerdict != "" && w.lastVerdict != class {
		w.verdictChanges[VerdictChange{w.lastVerdict, class}] = true
	}
	w.lastVerdict = class
}

func (w *Simulation) doReversible(s plan.Action, found verdict.Result) {
	switch s.Kind {
	case plan.OpenIncident:
		w.openIncident()
	case plan.Advance:
		w.setStep(evidence.IncidentStep(s.Target))
	case plan.ArmHold:
		w.pod(s.Target).HeldBy = w.journal.Name
	case plan.DisarmHold:
		w.pod(s.Target).HeldBy, w.pod(s.Target).Evictable = "", false
	case plan.AllowEviction, plan.RefuseEviction:
		w.pod(s.Target).Evictable = s.Kind == plan.AllowEviction
	case plan.KeepServing, plan.StopServing:
		w.pod(s.Target).setReady(s.Kind == plan.KeepServing)
	case plan.CloseAttempt:
		for i := range w.journal.Attempts {
			if a := &w.journal.Attempts[i]; a.ID == s.Target {
				a.State = s.NewState
			}
		}
	case plan.Distrust:
		w.journal.Distrusted = append(w.journal.Distrusted, s.Target)
	case plan.RecordProof:
		w.journal.ProofRecorded, w.journal.DevicelessProof, w.journal.OnlyVolumesCut = true, "", found.Proof.OnlyVolumes
		if s.Target == evidence.MethodAttestation || evidence.IsStrongAttestation(s.Target) || s.Target == evidence.MethodSelfFence || s.Target == evidence.MethodProvider {
			w.journal.DevicelessProof = s.Target
		}
		w.journal.Detached = found.Proof.Strength == evidence.StrengthDetached
		w.journal.MachineGone = found.Proof.Strength == evidence.StrengthGone && !found.Proof.IsStrongAttestation()
	case plan.Taint:
		w.host.node.FencedTaint = true
	case plan.Detach:
		for i := range w.attached {
			if a := &w.attached[i]; a.Name == s.Target {
				a.Ending = true
				if w.stuckVolumes {
					a.DetachError = "the array does not answer"
				}
			}
		}
	case plan.LetAttachmentEnd:
		w.letAttachmentEnd(s.Target)
	case plan.RemoveOutOfServiceTaint:
		w.host.node.OutOfService = false
	case plan.Untaint:
		w.host.node.OutOfService, w.host.node.FencedTaint = w.host.node.ForeignOutOfService, false
	case plan.Close:
		if slices.ContainsFunc(w.devices, func(d *device) bool { return d.keepsOff }) {
			w.Violations = append(w.Violations, w.clock()+": the incident is closed while a driver keeps the host off")
		}
		w.setStep(evidence.StepClosed)
	case plan.ResetConnections:
		w.resetConnections(s.Target)
	case plan.StopConnectionReset:
		w.stopReset(s.Target)
	case plan.TakeRestorePoint:
		w.takeSnapshot(s.Target)
	case plan.KeepRestorePoint:
		w.finishSnapshot(s.Target, evidence.RestorePointTaken)
	case plan.MissRestorePoint:
		w.finishSnapshot(s.Target, evidence.RestorePointMissed)
	case plan.CleanUp:
		w.cleanUp(w.device(s.Target))
	case plan.EndLease, plan.IntendBan, plan.RequestBan, plan.LiftBan, plan.MarkNotReady:
		w.doAfterProof(s)
	case plan.RecordPowerOn:
		w.journal.PowerBack.SeenOn = true
	default:
		panic(fmt.Sprintf("scenario: no way to carry out %s", s.Kind))
	}
}

func (w *Simulation) openIncident() {
	w.incidents++
	w.openedAt = w.now
	w.incidentHost = w.currentHost()
	w.journal = evidence.Journal{Name: fmt.Sprintf("%s-%d", w.host.name, w.incidents)}
	w.snapshots = map[string]*snapshot{}
	w.observer.attempts, w.observer.own, w.calls = map[string]time.Duration{}, map[string]bool{}, map[string]call{}
	w.setStep(evidence.StepSuspected)
	for _, p := range w.pods {
		if !p.Finished {
			w.journal.ExpectedPods = append(w.journal.ExpectedPods, p.App)
		}
	}
}

func (w *Simulation) doIrreversible(s plan.Action) {
	switch s.Kind {
	case plan.SwitchOff:
		w.switchOff(s)
	case plan.TaintOutOfService:
		w.host.node.OutOfService = true
		for _, p := range w.pods {
			w.checkCannotWrite(p, "its volumes were taken away")
		}
	case plan.DeletePod:
		p := w.pod(s.Target)
		own := w.settingsOf(p.App)
		if own.Shadow = own.Shadow && !w.journal.MachineGone; own.Paused || !own.Moves() && w.host.node.BootID == w.incidentHost.BootID {
			w.Violations = append(w.Violations, w.clock()+": pod "+p.Name+" is moved although its app does not want that")
		}
		w.deletePod(p)
	case plan.EvictPod:
		w.deleteGracefully(w.pod(s.Target))
	case plan.RestartKubelet:
		w.restartKubelet()
	case plan.SwitchOn:
		w.switchOn(s)
	default:
		panic(fmt.Sprintf("scenario: no way to carry out %s", s.Kind))
	}
}

// restartKubelet has the host's agent restart the kubelet. The new kubelet reports two seconds later.
func (w *Simulation) restartKubelet() {
	w.repairs = repair{at: w.now}
	if w.crashBeforeCall {
		w.crashBeforeCall = false
		w.logf("the leader dies after the journal and before the call")
		w.restartObserver()
		return
	}
	h := &w.host
	if w.repairs.failed = !h.powered || !h.userspace || !h.agent; w.repairs.failed {
		w.logf("the agent does not answer the order to restart the kubelet")
		return
	}
	w.logf("the agent restarts the kubelet")
	if h.beyondRepair {
		return
	}
	boot := h.boot
	w.schedule(2*time.Second, func() {
		if h.powered && h.userspace && h.boot == boot {
			h.kubelet, h.apiConnectionHangs = true, false
			w.postStatus()
		}
	})
}

// setStep moves the incident to a step. The journal of a closed incident is dropped.
func (w *Simulation) setStep(to evidence.IncidentStep) {
	if w.journal.Step != to {
		w.stepChanges[StepChange{w.journal.Step, to}] = true
		w.stepSince = w.now
	}
	w.journal.Step = to
	if !w.journal.Open() {
		w.journal = evidence.Journal{}
		w.forgetAddresses()
		w.forgetBan()
	}
}

// checkCannotWrite records a violation if the pod may still write.
func (w *Simulation) checkCannotWrite(p *pod, what string) {
	if w.mayWrite(p) {
		w.Violations = append(w.Violations, fmt.Sprintf("%s: pod %s may still write, but %s", w.clock(), p.Name, what))
	}
}

// endPodKeepVolume removes a pod that has ended, as its kubelet reports. Its volume stays attached.
func (w *Simulation) endPodKeepVolume(p *pod) {
	w.pods = slices.DeleteFunc(w.pods, func(x *pod) bool { return x == p })
	w.endedPods = append(w.endedPods, p)
}

// observedHost returns the host of the open incident, or else the host that the Node names now.
func (w *Simulation) observedHost() evidence.Host {
	if w.journal.Open() {
		return w.incidentHost
	}
	return w.currentHost()
}

func (w *Simulation) currentHost() evidence.Host {
	n := w.host.node
	return evidence.Host{Node: w.host.name, NodeUID: n.UID, BootID: n.BootID, SystemUUID: n.SystemUUID, ProviderID: w.cloud.providerID}
}
