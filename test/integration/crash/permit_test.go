// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestIncidentsEndWithoutTheirApp has what the permit must never refuse. Any refusal fails a test of this package.
func TestIncidentsEndWithoutTheirApp(t *testing.T) {
	t.Parallel()
	for ending, play := range map[string]func(*testing.T, func(*testCluster)){
		"a recovered node": recoversByItself, "a fenced node": returnsAfterFence, "an orphaned hold": losesItsIncident,
		"a retired Node": isRetired, "a banned address": losesBannedAddress,
	} {
		for app, change := range map[string]func(*testCluster){
			"stays":      func(*testCluster) {},
			"is deleted": func(w *testCluster) { w.must(w.admin.Delete(w.ctx(), w.app())) },
			"is observed": func(w *testCluster) {
				w.must(w.admin.Patch(w.ctx(), w.app(), mergePatch(`{"spec":{"mode":"Observe"}}`)))
			},
		} {
			t.Run(ending+" whose app "+app, func(t *testing.T) {
				t.Parallel()
				play(t, change)
			})
		}
	}
}

func holdPod(t *testing.T) (*testCluster, *managerProcess) {
	t.Helper()
	w := newTestCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	return w, l
}

func (l *managerProcess) awaitEndOfHold() {
	l.reconcileApps()
	l.set(func() { l.kubeletRuns["a"] = true })
	l.waitFor("the hold and its incident have ended", func() bool {
		open := slices.ContainsFunc(l.incidents(), func(h v1alpha1.HostIncident) bool { return !h.Status.Step.Over() })
		return !open && len(l.originalPod().Finalizers) == 0
	})
}

func recoversByItself(t *testing.T, changeApp func(*testCluster)) {
	w, l := holdPod(t)
	changeApp(w)
	l.awaitEndOfHold()
}

func losesItsIncident(t *testing.T, changeApp func(*testCluster)) {
	w, l := holdPod(t)
	changeApp(w)
	w.must(w.admin.Delete(w.ctx(), w.incident()))
	l.awaitEndOfHold()
}

// failOver lets the node lose power, and changes the app once its pod is released.
func (w *testCluster) failOver(changeApp func(*testCluster)) *managerProcess {
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	l.waitFor("the pod is released and detached", stepIs(w, v1alpha1.StepRecovering))
	changeApp(w)
	l.reconcileApps()
	return l
}

func returnsAfterFence(t *testing.T, changeApp func(*testCluster)) {
	w := newTestCluster(t)
	l := w.failOver(changeApp)
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if taints := w.node("a").Spec.Taints; len(taints) > 0 {
		t.Errorf("the Node keeps the taints %v", taints)
	}
}

func isRetired(t *testing.T, changeApp func(*testCluster)) {
	w := newTestCluster(t)
	l := w.failOver(changeApp)
	w.startPod(w.statefulSet(), "b", nextIP)
	l.reconcileApps()
	l.waitFor("the incident is resolved", stepIs(w, v1alpha1.StepResolved))
	l.retireNode()
}

func losesBannedAddress(t *testing.T, changeApp func(*testCluster)) {
	w, _, _ := newStorageCluster(t)
	l := w.failOver(changeApp)
	l.waitFor("the ban is requested", w.banIs(v1alpha1.BanRequested))
	heir := w.node("b")
	heir.Status.Addresses = append(heir.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: lostIP})
	w.must(w.admin.Status().Update(w.ctx(), heir))
	l.waitFor("the ban is being lifted", w.banIs(v1alpha1.BanLifting))
}
