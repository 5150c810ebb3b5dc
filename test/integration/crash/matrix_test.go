// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// runHostLoss runs the loss of a hung host, from the first reconcile to the end of the release. A crashed process is
// replaced by one that knows only what the API server has and whom its predecessors heard. It returns the number of
// operations of the first process.
func runHostLoss(t *testing.T, crashAt int) (operations []string) {
	t.Helper()
	w := newCheckedCluster(t)
	before := w.startManager()
	before.observeHealthy()
	before.stop()
	w.hangHost()
	first := false
	w.observe(func(o operation) {
		if !first {
			return
		}
		operations = append(operations, o.String())
		if len(operations) == crashAt {
			first = false
			panic(crashSignal{})
		}
	})
	l := w.startManager()
	l.reconcileApps()
	first = true
	over := stepIs(w, v1alpha1.StepRecovering)
	for range maxReconciles {
		if over() {
			break
		}
		next, survived := l.reconcileHost()
		if !survived {
			l = w.startManager()
			l.reconcileApps()
		}
		w.detach()
		w.advanceClock(min(next, l.hostReconciler.Hosts.CallDeadline/3))
	}
	if !over() {
		t.Fatalf("the host loss was not handled to its end\n%s", w.describe())
	}
	l.reconcileHost() // finish the last step
	w.checkReleased(t)
	if w.offsWhileOn != 1 {
		t.Errorf("the host was switched off %d times\n%s", w.offsWhileOn, w.describe())
	}
	if w.originalPod() != nil {
		t.Error("the pod's object still exists")
	}
	return operations
}

// TestCrashAtEveryOperation crashes the manager just before and just after every write and every call of the device,
// and lets a new process finish.
func TestCrashAtEveryOperation(t *testing.T) {
	t.Parallel()
	whole := runHostLoss(t, 0)
	if len(whole) < 20 {
		t.Fatalf("only %d operations in the whole run: %v", len(whole), whole)
	}
	for i, operation := range whole {
		t.Run(fmt.Sprintf("%d %s", i+1, operation), func(t *testing.T) {
			t.Parallel()
			runHostLoss(t, i+1)
		})
	}
}
