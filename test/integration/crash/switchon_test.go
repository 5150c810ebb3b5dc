// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

// newHungCluster returns a cluster whose host a has just begun to hang.
func newHungCluster(t *testing.T, prepare ...func(*testCluster)) (*testCluster, *managerProcess) {
	t.Helper()
	w := newCheckedCluster(t)
	for _, p := range prepare {
		p(w)
	}
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	return w, l
}

func (w *testCluster) hasPowerAgain() bool {
	return w.countTrace("On done") > 0 && w.bmc.Power() == fencing.PowerOn
}

// TestHostIsSwitchedOnAfterRelease also checks that the power does not wait for a successor, that the host is switched on
// once only, and that its taints are removed.
func TestHostIsSwitchedOnAfterRelease(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t)
	l.waitFor("the host is switched on", w.hasPowerAgain)
	w.expectOrder("Off", "Off done", "delete Pod", "On", "On done")
	l.expectFor(5*time.Second, "awaiting the successor", stepIs(w, v1alpha1.StepRecovering))
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if n := w.node("a"); w.countTrace("On done") != 1 || len(n.Spec.Taints) != 0 || n.Annotations[v1alpha1.AnnotationTaints] != "" {
		t.Errorf("switched on %d times; its Node has taints %v and annotations %v", w.countTrace("On done"), n.Spec.Taints, n.Annotations)
	}
}

// TestSwitchOnIsRepeatedAfterCrash: whether the device was called is unknown after the crash. The next leader gives the
// first command time to take effect, and then gives another.
func TestSwitchOnIsRepeatedAfterCrash(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t)
	w.observe(func(o operation) {
		if o.what == "On" && !o.done && o.manager.self == "manager/1" {
			panic(crashSignal{})
		}
	})
	for range maxReconciles {
		if _, survived := l.reconcileHost(); !survived {
			break
		}
		w.detach()
		w.advanceClock(time.Second)
	}
	if b := w.incident().Status.PowerBack; b == nil || b.State != v1alpha1.PowerBackIntended {
		t.Fatalf("the journal has %+v", b)
	}
	l = w.startManager()
	l.reconcileApps()
	l.expectFor(20*time.Second, "off, and not commanded again", func() bool { return w.countTrace("On") == 1 && w.bmc.Power() == fencing.PowerOff })
	l.waitFor("the host is switched on", w.hasPowerAgain)
}
