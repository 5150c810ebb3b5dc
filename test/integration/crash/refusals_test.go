// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/fencingprofile"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// TestHostIsNotFencedWhenForbidden hangs a host that a setting forbids to fence. The pod is held and the host stays on.
func TestHostIsNotFencedWhenForbidden(t *testing.T) {
	t.Parallel()
	mode := func(m v1alpha1.Mode) func(*v1alpha1.GuardedStatefulApp) {
		return func(g *v1alpha1.GuardedStatefulApp) { g.Spec.Mode = m }
	}
	tests := []struct {
		name   string
		change func(*v1alpha1.GuardedStatefulApp)
		budget int32
		says   func(*v1alpha1.HostIncident) bool
	}{
		{"Paused", mode(v1alpha1.ModePaused), 2, func(h *v1alpha1.HostIncident) bool { return strings.Contains(h.Status.Next, "ModePaused") }},
		{"Shadow", mode(v1alpha1.ModeShadow), 2, func(h *v1alpha1.HostIncident) bool { return strings.Contains(h.Status.Next, "ModeShadow") }},
		{"onHostLoss Hold", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Action = "Hold" }, 2,
			func(h *v1alpha1.HostIncident) bool {
				return strings.Contains(h.Status.Next, "onHostLoss.action is Hold")
			}},
		{"budget spent", nil, 0, func(h *v1alpha1.HostIncident) bool {
			return isTrueBecause(h.Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonBudgetSpent)
		}},
		{"approval Manual", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Approval = "Manual" }, 2, func(h *v1alpha1.HostIncident) bool {
			return isTrueBecause(h.Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonAwaitingApproval)
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var changes []func(*v1alpha1.GuardedStatefulApp)
			if test.change != nil {
				changes = append(changes, test.change)
			}
			w := newCheckedCluster(t, changes...)
			w.budget = test.budget
			l := w.startManager()
			l.observeHealthy()
			w.hangHost()
			l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
			l.waitFor("status names the reason for not fencing", func() bool { return test.says(w.incident()) })
			l.expectFor(10*time.Second, "held and not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
		})
	}
}

// setMaintenance sets the maintenance annotation of host a to a JSON value.
func (w *testCluster) setMaintenance(value string) {
	w.must(w.admin.Patch(w.ctx(), w.node("a"), mergePatch(`{"metadata":{"annotations":{"guard.holdfast.dev/maintenance":`+value+`}}}`)))
}

// TestAHostInMaintenanceIsHeldAndNotFenced also removes the annotation. The host then has confirmAfterSeconds to come
// back, although its device reads Off.
func TestAHostInMaintenanceIsHeldAndNotFenced(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.ConfirmAfterSeconds = 15 })
	l := w.startManager()
	l.observeHealthy()
	w.setMaintenance(`"8h"`)
	w.cutPower()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	l.waitFor("status names the reason for not fencing", func() bool {
		s := w.incident().Status
		return strings.Contains(s.Next, "Maintenance") && strings.Contains(s.Doing, "in maintenance until ")
	})
	l.expectFor(time.Minute, "held and not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	w.setMaintenance("null")
	l.expectFor(13*time.Second, "not switched off at once", func() bool { return w.countTrace("Off") == 0 })
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
}

func TestApprovalIsForOneBoot(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Approval = "Manual" })
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("approval is asked for", func() bool {
		return isTrueBecause(w.incident().Status.Conditions, v1alpha1.ConditionBlocked, v1alpha1.ReasonAwaitingApproval)
	})
	w.must(w.admin.Patch(t.Context(), w.incident(), mergePatch(`{"metadata":{"annotations":{"guard.holdfast.dev/approved":"boot-0"}}}`)))
	l.expectFor(5*time.Second, "not switched off on another boot's approval", func() bool { return w.countTrace("Off") == 0 })
	w.must(w.admin.Patch(t.Context(), w.incident(), mergePatch(`{"metadata":{"annotations":{"guard.holdfast.dev/approved":"boot-1"}}}`)))
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	if w.offsWhileOn != 1 {
		t.Errorf("switched off %d times", w.offsWhileOn)
	}
}

// TestDeletingTheAppDoesNotWeakenItsHold deletes app and workload while the pod is held. The app's finalizer stays
// until the incident is closed.
func TestDeletingTheAppDoesNotWeakenItsHold(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.must(w.admin.Delete(t.Context(), w.app()))
	w.must(w.admin.Delete(t.Context(), &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "db"}}))
	l = restartManager(l) // a new leader has no memory of the deleted app
	l.expectFor(15*time.Second, "pod held and probed, and its app not removed yet", func() bool {
		l.reconcileApps()
		p := w.originalPod()
		return isHeld(p) && p.Labels[v1alpha1.LabelApp] == "db" && w.app().DeletionTimestamp != nil
	})
	if v := w.incident().Status.Verdict; v != "KubeletDown" {
		t.Errorf("verdict %s, want KubeletDown: the application still answers, and must still be probed", v)
	}
	w.set(func() { w.kubeletRuns["a"] = true })
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	l.reconcileApps()
	g := &v1alpha1.GuardedStatefulApp{}
	if err := w.admin.Get(t.Context(), client.ObjectKey{Namespace: w.name, Name: "db"}, g); client.IgnoreNotFound(err) != nil || err == nil {
		t.Errorf("the deleted app still exists after its pods were released: %v %v", err, g.Finalizers)
	}
}

func restartManager(l *managerProcess) *managerProcess {
	l.stop()
	next := l.startManager()
	next.reconcileApps()
	return next
}

// TestOverriddenPodIsNotHeldAgain removes the hold of a pod by hand, as the override procedure does.
func TestOverriddenPodIsNotHeldAgain(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.must(w.admin.Patch(t.Context(), w.originalPod(), mergePatch(`{"metadata":{"annotations":{"guard.holdfast.dev/override":"unplugged"},"labels":{"guard.holdfast.dev/hold":null},"finalizers":null}}`)))
	l.expectFor(10*time.Second, "the overridden pod is not held again", func() bool { return !isHeld(w.originalPod()) && w.originalPod().Labels[v1alpha1.LabelHold] == "" })
}

// TestTerminatingPodIsHeldByLabel: the API server refuses new finalizers on a terminating pod. The manager must not
// retry that forever.
func TestTerminatingPodIsHeldByLabel(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.must(w.admin.Delete(t.Context(), w.originalPod()))
	w.stopKubelet()
	l.waitFor("the pod is labelled", func() bool { return w.originalPod().Labels[v1alpha1.LabelHold] != "" })
	patches := w.countTrace("patch Pod done")
	l.expectFor(5*time.Second, "terminating and held", func() bool { return w.originalPod().DeletionTimestamp != nil })
	if n := w.countTrace("patch Pod done"); n != patches {
		t.Errorf("the pod was patched %d more times without need", n-patches)
	}
}

// TestDeviceErrorsHaveOwnReasons also checks that no error contains the password; see checkPasswordIsSecret.
func TestDeviceErrorsHaveOwnReasons(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		break_ func(*testCluster)
		reason string
	}{
		{"wrong password", func(w *testCluster) { w.bmc.SetFault(fake.FaultWrongPassword) }, v1alpha1.ReasonDeviceDenied},
		{"dead", func(w *testCluster) { w.bmc.SetFault(fake.FaultDead) }, v1alpha1.ReasonDeviceUnreadable},
		{"another machine's", func(w *testCluster) { w.bmc.SetFault(fake.FaultWrongIdentity) }, v1alpha1.ReasonIdentityMismatch},
		{"no Secret", func(w *testCluster) {
			w.must(w.admin.Delete(w.ctx(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "bmc"}}))
		}, v1alpha1.ReasonSecretMissing},
		{"half a Secret", func(w *testCluster) {
			s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "bmc"}}
			w.must(w.admin.Patch(w.ctx(), s, mergePatch(`{"data":{"username":null}}`)))
		}, v1alpha1.ReasonSecretMalformed},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			test.break_(w)
			l := w.startManager()
			hosts := l.hostReconciler.Hosts
			r := &fencingprofile.Reconciler{Client: l.appReconciler.Client, Live: hosts.Live, Leases: hosts.Leases, Clock: hosts.Clock,
				Devices: l.hostReconciler.Devices, CallDeadline: callDeadline}
			name := client.ObjectKey{Name: w.name + "-rack"}
			if _, err := r.Reconcile(context.WithoutCancel(t.Context()), ctrl.Request{NamespacedName: name}); err != nil {
				t.Fatal(err)
			}
			p := &v1alpha1.FencingProfile{}
			w.must(w.admin.Get(t.Context(), name, p))
			for _, h := range p.Status.Readiness {
				if h.NodeName == w.nodeName("a") && h.Reason != test.reason {
					t.Errorf("reason %s (%s), want %s", h.Reason, h.Message, test.reason)
				}
			}
			w.hangHost()
			l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
			l.expectFor(5*time.Second, "pod held and host not switched off", func() bool { return isHeld(w.originalPod()) && w.offsWhileOn == 0 })
		})
	}
}
