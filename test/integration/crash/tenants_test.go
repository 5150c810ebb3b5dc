// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestTenantLearnsNoNamesOfOthers(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	other := w.addApp("payroll")
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pods are held", func() bool { return w.incident().Status.Verdict == "KubeletDown" && isHeld(w.originalPod()) })
	l.reconcileApps()
	if because := w.incident().Status.Findings[0].Because; !strings.Contains(because, other.pod.Name) {
		t.Fatalf("the incident itself does not name the other pod: %s", because)
	}
	status, err := json.Marshal(w.app().Status)
	if w.must(err); strings.Contains(string(status), "payroll") {
		t.Errorf("the app's status names the other tenant: %s", status)
	}

	w.cutPower()
	l.waitFor("the pods are released", stepIs(w, v1alpha1.StepRecovering))
	l.advanceClock(6 * time.Minute)
	l.waitFor("a pod lacks its successor", func() bool {
		return isTrueBecause(w.incident().Status.Conditions, v1alpha1.ConditionBlocked, "NoSuccessor")
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	for kind, want := range map[string]bool{"GuardedStatefulApp": true, "Node": false} {
		hides := func(event string) bool {
			return strings.HasPrefix(event, kind+" Blocked") && strings.Contains(event, "of another namespace")
		}
		if slices.ContainsFunc(w.events, hides) != want {
			t.Errorf("an Event of a %s hides the app that blocks the incident: %t, in %q", kind, !want, w.events)
		}
	}
}
