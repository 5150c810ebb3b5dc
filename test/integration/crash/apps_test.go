// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// hasSetting reports whether the incident lists the setting with this value, decided by exactly these apps.
func (w *testCluster) hasSetting(setting, value string, by ...string) bool {
	w.t.Helper()
	return slices.ContainsFunc(w.incident().Status.Settings, func(d v1alpha1.DecidedSetting) bool {
		return d.Setting == setting && d.Value == value && slices.Equal(d.By, by)
	})
}

// patchApp patches the GuardedStatefulApp.
func (w *testCluster) patchApp(a guardedApp, patch string) {
	w.t.Helper()
	g := &v1alpha1.GuardedStatefulApp{}
	g.Namespace, g.Name = a.namespace, a.name
	w.must(w.admin.Patch(w.ctx(), g, mergePatch(patch)))
}

// TestStrictestAppOnHostWins guards four apps on one host that hangs. Three of them forbid or delay the fence, each
// with another setting. The test removes these settings in turn, and status names the app that decides.
func TestStrictestAppOnHostWins(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	slow := w.addApp("slow", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.ConfirmAfterSeconds = 5 })
	asks := w.addApp("asks", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Approval = "Manual" })
	waits := w.addApp("waits", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Action = "Hold" })
	bold := w.guardedApps[0]
	key := func(a guardedApp) string { return a.namespace + "/" + a.name }
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("status names the app that asks for Hold", func() bool { return w.hasSetting("onHostLoss.action", "Hold", key(waits)) })
	if !w.hasSetting("onHostLoss.confirmAfterSeconds", "5", key(slow)) || !w.hasSetting("onHostLoss.approval", "Manual", key(asks)) {
		t.Errorf("settings %+v", w.incident().Status.Settings)
	}
	everybody := []string{key(asks), key(bold), key(slow), key(waits)}
	slices.Sort(everybody)
	if !w.hasSetting("mode", "Enforce", everybody...) {
		t.Errorf("settings %+v", w.incident().Status.Settings)
	}
	still := func() bool {
		return w.countTrace("Off") == 0 && isHeld(w.originalPod()) && isHeld(w.originalPodOf(waits))
	}
	l.expectFor(8*time.Second, "pods held and host on while one app asks for Hold", still)

	w.patchApp(waits, `{"spec":{"onHostLoss":{"action":"FenceAndMigrate"}}}`)
	l.waitFor("approval is asked for", func() bool {
		return isTrueBecause(w.incident().Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonAwaitingApproval)
	})
	l.reconcileApps()
	if c := meta.FindStatusCondition(w.app().Status.Conditions, v1alpha1.ConditionApprovalRequired); c == nil || c.Reason != v1alpha1.ReasonAwaitingApproval || !strings.Contains(c.Message, "an app of another namespace") || strings.Contains(c.Message, key(asks)) {
		t.Errorf("the condition of %s must tell of the app that needs approval, and not name it: %+v", key(bold), c)
	}
	l.expectFor(3*time.Second, "not switched off without approval", still)

	w.patchApp(bold, `{"spec":{"mode":"Paused"}}`)
	w.must(w.admin.Patch(t.Context(), w.incident(), mergePatch(`{"metadata":{"annotations":{"guard.holdfast.dev/approved":"boot-1"}}}`)))
	l.waitFor("status names the paused app", func() bool { return w.hasSetting("mode", "Paused", key(bold)) })
	l.expectFor(3*time.Second, "host not switched off while one app is paused", still)

	w.patchApp(bold, `{"spec":{"mode":"Enforce"}}`)
	l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
	if w.offsWhileOn != 1 {
		t.Errorf("switched off %d times", w.offsWhileOn)
	}
	for _, a := range w.guardedApps {
		if w.originalPodOf(a) != nil {
			t.Errorf("the pod of %s still exists", key(a))
		}
	}
}

// TestApprovalStillNeededAfterAppDeleted: deleting the app that asks for approval does not approve the fence.
func TestApprovalStillNeededAfterAppDeleted(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	asks := w.addApp("asks", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Approval = "Manual" })
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("approval is asked for", func() bool {
		return isTrueBecause(w.incident().Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonAwaitingApproval)
	})
	g := &v1alpha1.GuardedStatefulApp{}
	w.must(w.admin.Get(t.Context(), client.ObjectKey{Namespace: asks.namespace, Name: asks.name}, g))
	w.must(w.admin.Delete(t.Context(), g))
	l.expectFor(8*time.Second, "held and not switched off", func() bool { l.reconcileApps(); return w.countTrace("Off") == 0 && isHeld(w.originalPod()) })
}

const earlierBoot = "boot-0"

// createClosedIncident stores an incident of a host's earlier boot, as another process has left it.
func (w *testCluster) createClosedIncident(letter string, episode int32, attempts ...v1alpha1.Attempt) {
	w.t.Helper()
	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: w.nodeName(letter) + "-earlier"},
		Spec: v1alpha1.HostIncidentSpec{NodeName: w.nodeName(letter), NodeUID: string(w.node(letter).UID), SystemUUID: machine, BootID: earlierBoot, Episode: episode}}
	if episode > 1 { // those before it are gone
		h.Spec.EarlierCommandAt = new(metav1.Now())
	}
	w.create(h)
	h.Status = v1alpha1.HostIncidentStatus{JournalVersion: v1alpha1.JournalVersionNewest, Step: v1alpha1.StepClosed, Attempts: attempts}
	w.must(w.admin.Status().Update(w.ctx(), h))
}

func (w *testCluster) budgetIsSpent() bool {
	return slices.ContainsFunc(w.incidents(), func(h v1alpha1.HostIncident) bool {
		return isTrueBecause(h.Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonBudgetSpent)
	})
}

// TestBudgetCountsOtherHosts: the budget is counted from the API, so it includes commands of other processes and of
// closed incidents. An earlier command for the same host costs nothing.
func TestBudgetCountsOtherHosts(t *testing.T) {
	t.Parallel()
	for letter, spends := range map[string]bool{"a": false, "b": true} {
		t.Run(letter, func(t *testing.T) {
			t.Parallel()
			w, l := newHungCluster(t, func(w *testCluster) { w.budget = 1 })
			w.createClosedIncident(letter, 1, v1alpha1.Attempt{ID: "off-1", Method: "power", State: v1alpha1.AttemptSettled, PowerBefore: "On", IntendedAt: metav1.NewTime(w.clock.Now())})
			if !spends {
				l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
				return
			}
			l.waitFor("the budget is spent", w.budgetIsSpent)
			l.expectFor(5*time.Second, "held and not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
		})
	}
}
