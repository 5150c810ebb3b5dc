// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func statefulSet(namespace, name string) *appsv1.StatefulSet {
	return &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
}

// isDeleted reports whether an object no longer exists.
func (w *testCluster) isDeleted(o client.Object) bool {
	w.t.Helper()
	err := w.admin.Get(w.ctx(), client.ObjectKeyFromObject(o), o)
	if !apierrors.IsNotFound(err) {
		w.must(err)
	}
	return err != nil
}

// startSuccessor starts the pod of an app on host b, with its own address.
func (w *testCluster) startSuccessor(a guardedApp, ip string) {
	w.t.Helper()
	s := statefulSet(a.namespace, a.name)
	w.must(w.admin.Get(w.ctx(), client.ObjectKeyFromObject(s), s))
	w.startPod(s, "b", ip)
}

// TestOneOfSeveralAppsIsDeleted deletes one of three apps on a failed host. Its pod stays held and is released on proof
// like the others. The incident does not wait for its successor.
func TestOneOfSeveralAppsIsDeleted(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	two, three := w.addApp("shop"), w.addApp("mail")
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	all := func() bool {
		return isHeld(w.originalPod()) && isHeld(w.originalPodOf(two)) && isHeld(w.originalPodOf(three))
	}
	l.waitFor("all are held", all)
	g := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: two.namespace, Name: two.name}}
	w.must(w.admin.Delete(t.Context(), g))
	l = restartManager(l) // a new leader has no memory of the deleted app
	l.expectFor(5*time.Second, "all are held, the deleted app's pod as well", func() bool { l.reconcileApps(); return all() && !w.isDeleted(g) })
	w.set(func() { w.kernelRuns = false })
	l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
	for _, p := range w.incident().Status.Pods {
		if p.ReleasedAt == nil {
			t.Errorf("pod %s/%s of app %s was not released", p.Namespace, p.Name, p.App)
		}
	}
	if w.originalPod() != nil || w.originalPodOf(two) != nil || w.originalPodOf(three) != nil || w.offsWhileOn != 1 {
		t.Errorf("pods still exist, or the host was switched off %d times", w.offsWhileOn)
	}
	w.startSuccessor(w.guardedApps[0], nextIP)
	w.startSuccessor(three, "10.1.0.3")
	l.reconcileApps()
	l.waitFor("the incident is resolved without a successor of the deleted app", stepIs(w, v1alpha1.StepResolved))
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	l.reconcileApps()
	if !w.isDeleted(g) {
		t.Errorf("the deleted app still exists: %v", g.Finalizers)
	}
}

// TestTheWorkloadIsDeletedWhileItsPodIsHeld deletes the workload, and then the pod gracefully, as the garbage collector
// does. The hold keeps the pod's object.
func TestTheWorkloadIsDeletedWhileItsPodIsHeld(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.must(w.admin.Delete(t.Context(), statefulSet(w.name, "db")))
	w.must(w.admin.Delete(t.Context(), w.originalPod()))
	l = restartManager(l)
	l.expectFor(8*time.Second, "terminating and held", func() bool {
		l.reconcileApps()
		return isHeld(w.originalPod()) && w.originalPod().DeletionTimestamp != nil
	})
	w.set(func() { w.kernelRuns = false })
	l.waitFor("released on proof, and resolved without a successor", stepIs(w, v1alpha1.StepResolved))
	w.checkReleased(t)
	if w.offsWhileOn != 1 {
		t.Errorf("switched off %d times", w.offsWhileOn)
	}
}

// TestTheClaimIsDeletedWhileItsWriterIsHeld: a claim in use stays until its pod is gone. A claim without its finalizer
// is gone at once, and the incident still waits for its volume.
func TestTheClaimIsDeletedWhileItsWriterIsHeld(t *testing.T) {
	t.Parallel()
	for _, byForce := range []bool{false, true} {
		name := map[bool]string{false: "pending", true: "finalizer removed by hand"}[byForce]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			w.detachBlocked = true
			l := w.startManager()
			l.observeHealthy()
			w.stopKubelet()
			l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
			claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "data-db-0"}}
			w.must(w.admin.Delete(t.Context(), claim))
			if w.isDeleted(claim) {
				t.Fatal("a claim in use was deleted at once: is the API server's storage protection off?")
			}
			if byForce {
				w.must(w.admin.Patch(t.Context(), claim, mergePatch(`{"metadata":{"finalizers":null}}`)))
			}
			l = restartManager(l)
			l.expectFor(5*time.Second, "held", func() bool { l.reconcileApps(); return isHeld(w.originalPod()) })
			w.set(func() { w.kernelRuns = false })
			l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
			l.expectFor(5*time.Second, "the incident waits for the volume, although no claim names it", func() bool {
				_, out := findTaint(w.node("a"), v1alpha1.TaintOutOfService)
				return out && w.incident().Status.Step == v1alpha1.StepReleasing
			})
			w.detachBlocked = false
			l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
			w.checkReleased(t)
		})
	}
}

// TestTheNamespaceIsDeletedWhileAPodIsHeld deletes everything in the namespace repeatedly, as the namespace controller
// does.
func TestTheNamespaceIsDeletedWhileAPodIsHeld(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		then func(*testCluster, *managerProcess)
	}{
		{"and the host is lost", func(w *testCluster, l *managerProcess) {
			w.set(func() { w.kernelRuns = false })
			l.waitFor("released on proof, and resolved without a successor", stepIs(w, v1alpha1.StepResolved))
			if w.offsWhileOn != 1 || w.originalPod() != nil {
				w.t.Errorf("switched off %d times", w.offsWhileOn)
			}
		}},
		{"and the kubelet comes back", func(w *testCluster, l *managerProcess) {
			w.set(func() { w.kubeletRuns["a"] = true })
			l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
			if p := w.originalPod(); p == nil || isHeld(p) || p.DeletionTimestamp == nil {
				w.t.Error("the pod is still held after the kubelet returned")
			}
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			l := w.startManager()
			l.observeHealthy()
			w.stopKubelet()
			l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
			ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: w.name}}
			w.must(w.admin.Delete(t.Context(), ns))
			empty := func() {
				for _, o := range []client.Object{w.app(), statefulSet(w.name, "db"), w.firstPod.DeepCopy()} {
					w.must(client.IgnoreNotFound(w.admin.Delete(t.Context(), o)))
				}
			}
			empty()
			l = restartManager(l)
			l.expectFor(8*time.Second, "held in a terminating namespace", func() bool {
				empty()
				l.reconcileApps()
				return isHeld(w.originalPod()) && !w.isDeleted(ns) && ns.DeletionTimestamp != nil && strings.Contains(w.heldList(), "db-0=")
			})
			test.then(w, l)
			if got := w.heldList(); strings.Contains(got, "db-0") {
				t.Errorf("the list of held pods is %q", got)
			}
		})
	}
}

// TestDeletedIncidentIsReopened deletes the incident at several steps of a host loss, which the admission policies
// would refuse. The hold stays, a new incident starts without a journal, and the host is not switched off a second
// time.
func TestDeletedIncidentIsReopened(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		at   func(*testCluster) bool
	}{
		{"when the pod is held", func(w *testCluster) bool { return isHeld(w.originalPod()) }},
		{"when Off was commanded", func(w *testCluster) bool { return w.countTrace("Off done") == 1 }},
		{"when the host is proven off", func(w *testCluster) bool { return w.incident().Status.Step == v1alpha1.StepReleasing }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			l := w.startManager()
			l.observeHealthy()
			w.hangHost()
			l.waitFor(test.name, func() bool { return test.at(w) })
			first := w.incident().Name
			w.must(w.admin.Delete(t.Context(), w.incident()))
			l.waitFor("another incident is opened", func() bool { return strings.HasSuffix(w.incident().Name, "-2") })
			l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
			w.checkReleased(t)
			if w.offsWhileOn != 1 {
				t.Errorf("switched off %d times", w.offsWhileOn)
			}
			h := w.incident()
			if h.Spec.Episode != 2 || h.Name == first || len(h.Status.Attempts) == 0 || h.Status.Proof.AttemptID != "off-1" {
				t.Errorf("the proof is not based on this incident's state: %+v", h.Status)
			}
		})
	}
}

// TestHoldOfDeletedIncidentIsRemoved: on a healthy host, the hold of the deleted incident alone opens a new incident.
func TestHoldOfDeletedIncidentIsRemoved(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	l.stop()
	w.must(w.admin.Delete(t.Context(), w.incident()))
	w.set(func() { w.kubeletRuns["a"] = true })
	l = w.startManager()
	l.reconcileApps()
	l.waitFor("another incident is opened and closed", func() bool { h := w.incident(); return h.Spec.Episode == 2 && h.Status.Step == v1alpha1.StepClosed })
	if p := w.originalPod(); p == nil || p.Labels[v1alpha1.LabelHold] != "" || len(p.Finalizers) != 0 || strings.Contains(w.heldList(), "db-0") {
		t.Errorf("the pod is still held: %v %v, listed %q", p.Labels, p.Finalizers, w.heldList())
	}
}

// TestTaintOfDeletedIncidentIsRemoved deletes the incident after everything was released. The host returns in a new
// boot and its taint is removed.
func TestTaintOfDeletedIncidentIsRemoved(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("everything is released", stepIs(w, v1alpha1.StepRecovering))
	l.reconcileHost()
	w.must(w.admin.Delete(t.Context(), w.incident()))
	l.expectFor(5*time.Second, "fenced", func() bool { _, fenced := findTaint(w.node("a"), v1alpha1.TaintFenced); return fenced })
	w.rebootHost()
	l.waitFor("the taint of the returned host is removed", func() bool { return len(w.node("a").Spec.Taints) == 0 })
	l.waitFor("the incident that removed the taint is closed", stepIs(w, v1alpha1.StepClosed))
}

// TestDeletedIncidentCountsAgainstBudget: the command of host b's deleted incident uses up a budget of one.
func TestDeletedIncidentCountsAgainstBudget(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t, func(w *testCluster) { w.budget = 1 })
	w.createClosedIncident("b", 2)
	l.waitFor("the budget is spent", w.budgetIsSpent)
	l.expectFor(5*time.Second, "not switched off", func() bool { return w.countTrace("Off") == 0 })
}

// TestWithoutAGuardConfigNothingIsSwitchedOff deletes the GuardConfig while a host hangs.
func TestWithoutAGuardConfigNothingIsSwitchedOff(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.set(func() { w.config = nil })
	w.hangHost()
	l.waitFor("the budget is spent", func() bool {
		return isTrueBecause(w.incident().Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonBudgetSpent)
	})
	l.expectFor(5*time.Second, "held and not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	w.set(func() { w.config = &v1alpha1.GuardConfigSpec{} })
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	if w.offsWhileOn != 1 {
		t.Errorf("switched off %d times", w.offsWhileOn)
	}
}

// TestRecordsAreLockedBeforeHold: the GuardConfig and the CustomResourceDefinitions are locked against deletion before
// the first pod is held, and until the last incident is closed. Locks left by a crash are removed.
func TestRecordsAreLockedBeforeHold(t *testing.T) {
	t.Parallel()
	all := len(admission.OwnResources) + 1 // and the GuardConfig
	w := newCheckedCluster(t)
	countLocked := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		n := 0
		for _, yes := range w.deletionLocked {
			if yes {
				n++
			}
		}
		return n
	}
	w.observe(func(o operation) {
		if p, ok := o.object.(*corev1.Pod); ok && !o.done && o.what == "patch Pod" && p.Labels[v1alpha1.LabelHold] != "" && countLocked() != all {
			t.Errorf("a pod is held while %d of %d objects are locked", countLocked(), all)
		}
	})
	l := w.startManager()
	l.observeHealthy()
	if countLocked() != 0 {
		t.Error("objects are locked although no pod is held")
	}
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.must(l.deletionGuard.Sync(t.Context()))
	if n := countLocked(); n != all {
		t.Errorf("%d objects are locked while an incident is open", n)
	}
	w.set(func() { w.deletionLocked = map[string]bool{}; w.kubeletRuns["a"] = true }) // an upgrade of the definitions removes the label
	w.must(l.deletionGuard.Sync(t.Context()))
	if n := countLocked(); n != all {
		t.Errorf("%d objects are locked after a reconcile", n)
	}
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	l.stop()
	if n := countLocked(); n != all {
		t.Errorf("%d objects are locked before the GuardConfig was reconciled", n)
	}
	w.must(w.startManager().deletionGuard.Sync(t.Context()))
	if countLocked() != 0 {
		t.Error("objects are locked although no incident is open")
	}
}
