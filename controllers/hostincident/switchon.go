// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// switchOnID is the ID of the command that switches the host on, where Off commands have the IDs of their attempts.
const switchOnID = "on"

// notePowerWasOn journals, with an Off command, that the host was on and must be switched on again.
func notePowerWasOn(s *v1alpha1.HostIncidentStatus, a v1alpha1.Attempt) {
	if a.PowerBefore == evidence.PowerOn.String() && !a.Detach {
		s.PowerBack = &v1alpha1.PowerBack{State: v1alpha1.PowerBackOwed}
	}
}

// powerBack returns what the journals say about switching the host on again, without the current command, which the
// check before the call leaves out.
func (r *Reconciler) powerBack(w *hostState) evidence.PowerBack {
	p := w.incident.Status.PowerBack
	if p == nil {
		return evidence.PowerBack{}
	}
	out := evidence.PowerBack{State: evidence.PowerBackState(p.State), SeenOn: p.SeenOnAt != nil, EarlierFence: w.earlierFence()}
	switch {
	case w.ignoredCommand == switchOnID && p.State == v1alpha1.PowerBackIntended:
		out.State = evidence.PowerBackOwed
	case p.State != v1alpha1.PowerBackOwed && p.Commands > 0: // one that was withdrawn needs no pause
		out.Commands, out.Underway = int(p.Commands), r.calls.underway(callKey(w.incident.Name, switchOnID))
		out.Ago = r.Timers.KnownFor(fmt.Sprintf("%s/%d/%v", callKey(w.incident.Name, switchOnID), p.Commands, p.IntendedAt))
	}
	return out
}

// earlierFence returns the name of another incident in which the host was or may have been switched off within a day of
// this one, before or after it.
func (w *hostState) earlierFence() string {
	ours := w.incident.Status.Attempts
	for _, h := range w.allIncidents {
		if len(ours) == 0 || h.Name == w.incident.Name || h.Spec.NodeName != w.snapshot.Host.Node {
			continue
		}
		if slices.ContainsFunc(h.Status.Attempts, func(a v1alpha1.Attempt) bool {
			return a.State != v1alpha1.AttemptFailed && !a.Detach && ours[0].IntendedAt.Sub(a.IntendedAt.Time).Abs() < evidence.RepeatedFenceWindow
		}) {
			return h.Name
		}
	}
	return ""
}

// switchOn journals the command that switches the host on, and sends it in the background, as [Reconciler.switchOff] does
// with Off.
func (r *Reconciler) switchOn(ctx context.Context, w *hostState, found verdict.Result, todo plan.Plan, step plan.Action) error {
	owed, host, incident := w.incident.Status.PowerBack, w.snapshot.Host.Node, w.incident.Name
	w.incident.Status.PowerBack = &v1alpha1.PowerBack{State: v1alpha1.PowerBackIntended, Method: step.Target, IntendedAt: &metav1.Time{Time: r.Clock.Now()}, By: r.Self,
		Commands: owed.Commands + 1}
	if _, err := r.writeJournal(ctx, w, found, todo, equalStatus); err != nil {
		w.incident.Status.PowerBack = owed
		return err
	}
	return r.send(ctx, host, callKey(incident, switchOnID), func(ctx context.Context) power.Result {
		result := r.recheckAndSwitchOn(ctx, host, incident, step)
		if !result.Called {
			result.State = v1alpha1.AttemptState(v1alpha1.PowerBackOwed)
		}
		return result
	})
}

// recheckAndSwitchOn reads the state again and commands the device if the plan still has the action.
func (r *Reconciler) recheckAndSwitchOn(ctx context.Context, host, incident string, step plan.Action) power.Result {
	fresh, err := r.checkStillPlanned(r.gatherExcept(ctx, host, live, switchOnID), incident, step)
	if err != nil {
		return withdrawn(err)
	}
	d, usable := fresh.device(step.Target)
	if !usable {
		return withdrawn(errNoMethod)
	}
	return r.Devices.SwitchOn(ctx, d)
}

// cleanUp has a method's driver remove what keeps the host off, and notes the result in the method's attempts.
func (r *Reconciler) cleanUp(ctx context.Context, w *hostState, method string) {
	result := withdrawn(errNoMethod)
	if d, usable := w.device(method); usable {
		result = r.Devices.CleanUp(ctx, d)
	}
	for i := range w.incident.Status.Attempts {
		if a := &w.incident.Status.Attempts[i]; w.attemptMethod(*a) == method {
			if a.CleanedUp, a.CleanUpError = result.State == v1alpha1.AttemptAccepted, ""; !a.CleanedUp {
				a.CleanUpError = result.Message
			}
		}
	}
}

// reportSwitchOn sends an event when the device has answered.
func (r *Reconciler) reportSwitchOn(w *hostState) {
	switch state, ok := r.calls.takeUnreported(callKey(w.incident.Name, switchOnID)); {
	case !ok || v1alpha1.PowerBackState(state) == v1alpha1.PowerBackOwed:
	case v1alpha1.PowerBackState(state) == v1alpha1.PowerBackAccepted:
		r.event(w, "Normal", "SwitchOn", "host %s is switched on again: its device accepted the command", w.snapshot.Host.Node)
	default:
		r.event(w, "Warning", "SwitchOn", "host %s: the command to switch it on is %s, and is repeated unless the host has power", w.snapshot.Host.Node, state)
	}
}
