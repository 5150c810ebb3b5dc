// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// afterJournalWrite calls f after the first write of the journal for which when is true. That is after planning, and
// before the state is read again for the step.
func (w *testCluster) afterJournalWrite(when func(*v1alpha1.HostIncident) bool, f func()) *bool {
	happened := new(bool)
	w.observe(func(o operation) {
		if *happened || !o.done || o.what != "update status of HostIncident" || !when(w.incident()) {
			return
		}
		*happened = true
		f()
	})
	return happened
}

func lastIsIntended(h *v1alpha1.HostIncident) bool {
	n := len(h.Status.Attempts)
	return n > 0 && h.Status.Attempts[n-1].State == v1alpha1.AttemptIntended
}

func lastAttempt(w *testCluster) v1alpha1.Attempt {
	w.t.Helper()
	a := w.incident().Status.Attempts
	if len(a) == 0 {
		return v1alpha1.Attempt{}
	}
	return a[len(a)-1]
}

func isWithdrawn(a v1alpha1.Attempt) bool {
	return a.State == v1alpha1.AttemptFailed && strings.Contains(a.Message, "withdrawn before the call")
}

// TestOffIsWithdrawnWhenFactsChange changes one fact between the write of the journal and the call of the device.
func TestOffIsWithdrawnWhenFactsChange(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		change func(*testCluster)
	}{
		{"the kubelet renews its lease", func(w *testCluster) { w.renewLease("a") }},
		{"the Node is in another boot", func(w *testCluster) {
			w.updateNodeStatus(func(s *corev1.NodeStatus) { s.NodeInfo.BootID = "boot-2" })
		}},
		{"the Node names another machine", func(w *testCluster) {
			w.updateNodeStatus(func(s *corev1.NodeStatus) { s.NodeInfo.SystemUUID = "4c4c4544-0042-3510-8052-ffffffffffff" })
		}},
		{"the device reports another machine's identity", func(w *testCluster) { w.bmc.SetFault(fake.FaultWrongIdentity) }},
		{"the device no longer answers", func(w *testCluster) { w.bmc.SetFault(fake.FaultDead) }},
		{"the app is paused", func(w *testCluster) {
			w.must(w.admin.Patch(w.ctx(), w.app(), mergePatch(`{"spec":{"mode":"Paused"}}`)))
		}},
		{"maintenance of the host is announced", func(w *testCluster) { w.setMaintenance(`"30m"`) }},
		{"the budget is reduced to zero", func(w *testCluster) { w.set(func() { w.budget = 0 }) }},
		{"the host is already off", func(w *testCluster) { w.bmc.SetPower(fencing.PowerOff) }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			l := w.startManager()
			l.observeHealthy()
			w.hangHost()
			happened := w.afterJournalWrite(lastIsIntended, func() { test.change(w) })
			for range maxReconciles {
				if *happened {
					break
				}
				next, _ := l.reconcileHost()
				w.advanceClock(min(next, time.Second))
			}
			if a := w.incident().Status.Attempts; !*happened || len(a) != 1 || !isWithdrawn(a[0]) {
				t.Errorf("attempts %+v\n%s", a, w.describe())
			}
			if n := w.countTrace("Off"); n != 0 {
				t.Errorf("%d Off commands", n)
			}
			if !isHeld(w.originalPod()) {
				t.Error("the pod is no longer held")
			}
		})
	}
}

// TestOffChecksDeviceIdentityInCall replaces the device by another machine's after the last reading. The session of the
// Off command has to notice it.
func TestOffChecksDeviceIdentityInCall(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	w.observe(func(o operation) {
		if o.what == "Off" && !o.done {
			w.bmc.SetFault(fake.FaultWrongIdentity)
		}
	})
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("the attempt has a result", func() bool { return lastAttempt(w).State == v1alpha1.AttemptFailed })
	if a := lastAttempt(w); !strings.Contains(a.Message, fencing.ErrIdentity.Error()) || countOffs(w.bmcs) != 0 || w.bmc.Power() != fencing.PowerOn {
		t.Errorf("attempt %+v, %d Off commands taken, power %s: want no command to another machine", a, countOffs(w.bmcs), w.bmc.Power())
	}
	l.expectFor(10*time.Second, "held", func() bool { return isHeld(w.originalPod()) })
}

// TestNoReleaseWhenHostIsOnAgain switches the host on between planning the release and each of its steps.
func TestNoReleaseWhenHostIsOnAgain(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		when func(w *testCluster) bool
		then func(w *testCluster) bool
	}{
		{"before the out-of-service taint", func(w *testCluster) bool { return w.incident().Status.Step == v1alpha1.StepReleasing },
			func(w *testCluster) bool { _, out := findTaint(w.node("a"), v1alpha1.TaintOutOfService); return !out }},
		{"before the pod is deleted", func(w *testCluster) bool { _, out := findTaint(w.node("a"), v1alpha1.TaintOutOfService); return out },
			func(w *testCluster) bool { return w.originalPod() != nil }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			// The host is switched on after the last write or the last reading before the step.
			on := w.powerOnAfter(func(o operation) bool { return o.what != "Off" && test.when(w) })
			l := w.startManager()
			l.observeHealthy()
			w.hangHost()
			l.waitFor("the host is on again", on)
			if !test.then(w) {
				t.Errorf("released although the host is on\n%s", w.describe())
			}
		})
	}
}

// TestNoTaintWhenHostIsOnAgainBeforeOff: the taint evicts pods that do not tolerate it, and stays until the next boot
// of the host.
func TestNoTaintWhenHostIsOnAgainBeforeOff(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	on := w.powerOnAfter(func(o operation) bool {
		return o.what == "update status of HostIncident" && w.incident().Status.Step == v1alpha1.StepFencing
	})
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	l.waitFor("the host is on again", on)
	if _, fenced := findTaint(w.node("a"), v1alpha1.TaintFenced); fenced || w.countTrace("Off") > 0 {
		t.Errorf("fenced: %v; %d Off commands\n%s", fenced, w.countTrace("Off"), w.describe())
	}
}

// powerOnAfter switches the host on once, after the first operation for which when is true. The returned function
// reports whether that happened.
func (w *testCluster) powerOnAfter(when func(operation) bool) (has func() bool) {
	on := false
	w.observe(func(o operation) {
		if !on && o.done && when(o) {
			on = true
			w.bmc.SetPower(fencing.PowerOn)
		}
	})
	return func() bool { return on }
}

// TestTwoLeadersAtOnceSwitchOffOnce lets a second leader reconcile while the first one's Off call is running.
func TestTwoLeadersAtOnceSwitchOffOnce(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	var other *managerProcess
	nested := false
	w.observe(func(o operation) {
		if o.manager == other || nested || o.what != "Off" || o.done {
			return
		}
		nested = true
		before := countOffs(w.bmcs)
		for range 4 {
			other.reconcileHost()
			w.advanceClock(callDeadline / 5)
		}
		if countOffs(w.bmcs) != before {
			t.Error("the second leader commanded Off during the first leader's call")
		}
	})
	l := w.startManager()
	other = w.startManager()
	l.observeHealthy()
	other.observeHealthy()
	w.hangHost()
	for range maxReconciles {
		if w.incident().Status.Step == v1alpha1.StepRecovering {
			break
		}
		l.reconcileHost()
		other.reconcileHost()
		w.detach()
		w.advanceClock(time.Second)
	}
	if !nested || w.offsWhileOn != 1 || w.incident().Status.Step != v1alpha1.StepRecovering {
		t.Errorf("second leader reconciled: %v, host switched off %d times\n%s", nested, w.offsWhileOn, w.describe())
	}
	l.reconcileHost()
	w.checkReleased(t)
}

// TestTwoLeadersRace lets two leaders reconcile at the same time, repeatedly.
func TestTwoLeadersRace(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	one, two := w.startManager(), w.startManager()
	one.observeHealthy()
	two.observeHealthy()
	w.hangHost()
	for range maxReconciles {
		if w.incident().Status.Step == v1alpha1.StepRecovering {
			break
		}
		done := make(chan struct{})
		go func() { defer close(done); two.reconcileHost() }()
		one.reconcileHost()
		<-done
		w.detach()
		w.advanceClock(time.Second)
	}
	if w.offsWhileOn != 1 || w.incident().Status.Step != v1alpha1.StepRecovering {
		t.Errorf("the host was switched off %d times\n%s", w.offsWhileOn, w.describe())
	}
	one.reconcileHost()
	w.checkReleased(t)
}
