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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/observer"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// markNotReady does what the node lifecycle controller does when host a has not reported for long.
func (w *testCluster) markNotReady() {
	w.updateNodeStatus(func(s *corev1.NodeStatus) {
		s.Conditions[0].Status, s.Conditions[0].Reason = corev1.ConditionUnknown, "NodeStatusUnknown"
	})
	p := w.originalPod()
	base := p.DeepCopy()
	p.Status.Conditions[0].Status = corev1.ConditionFalse
	w.must(w.admin.Status().Patch(w.ctx(), p, client.MergeFrom(base)))
}

// TestObserveOnlyRecords switches an app to mode Observe, and lets its host hang.
func TestObserveOnlyRecords(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	l := w.startManager()
	observing := observer.New(l.hostReconciler.Hosts, observer.IncidentsOf(l.cache))
	l.observeHealthy()
	w.must(w.admin.Patch(t.Context(), w.app(), mergePatch(`{"spec":{"mode":"Observe"}}`)))
	l.observeHealthy()
	if g, p := w.app(), w.originalPod(); len(g.Finalizers) != 0 || len(p.Labels) != 1 {
		t.Fatalf("the app has the finalizers %v, and its pod the labels %v\n%s", g.Finalizers, p.Labels, w.describe())
	}
	w.observe(func(o operation) {
		if !strings.HasSuffix(o.what, " HostIncident") {
			t.Errorf("mode Observe did this: %s", o)
		}
	})
	w.hangHost()
	l.waitFor("the incident says what Enforce would have done", func() bool {
		_, err := observing.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: w.nodeName("a")}})
		w.must(err)
		all := w.incidents()
		return len(all) == 1 && all[0].Spec.ObserveOnly && strings.Contains(all[0].Status.Next, "switched")
	})

	const seconds = 20
	before := w.countTrace("Observe")
	for range seconds {
		w.advanceClock(time.Second)
		_, err := observing.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: w.nodeName("a")}})
		w.must(err)
	}
	if reads := w.countTrace("Observe") - before; reads == 0 || reads > 1+int(seconds*time.Second/plan.MaxAgeSuspected) {
		t.Errorf("the device was read %d times in %d s", reads, seconds)
	}
}

// TestShadowLetsAnOperatorFailOver: the pod becomes terminating when Kubernetes would have evicted it, and stays held.
func TestShadowLetsAnOperatorFailOver(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t, func(g *v1alpha1.GuardedStatefulApp) { g.Spec.Mode = v1alpha1.ModeShadow })
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "db"}}
	w.must(w.admin.Patch(t.Context(), set, mergePatch(`{"metadata":{"ownerReferences":[{"apiVersion":"db.example.com/v1","kind":"Cluster","name":"db","uid":"u","controller":true}]}}`)))
	w.must(w.admin.Status().Patch(t.Context(), w.originalPod(), mergePatch(`{"status":{"containerStatuses":[{"name":"db","state":{"running":{}}}]}}`)))
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.markNotReady()
	node := w.node("a")
	node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute, TimeAdded: &metav1.Time{Time: w.clock.Now().Add(-290 * time.Second)}}}
	w.must(w.admin.Update(t.Context(), node))
	l.expectFor(5*time.Second, "the pod tolerates the taint", func() bool { return w.originalPod().DeletionTimestamp == nil })
	l.waitFor("the pod is terminating", func() bool { return w.originalPod().DeletionTimestamp != nil })
	l.expectFor(5*time.Second, "held, with its grace period", func() bool {
		p := w.originalPod()
		return isHeld(p) && *p.DeletionGracePeriodSeconds > 0
	})
}

// TestDeposedPrimaryLosesItsTraffic: its probes pass all the time.
func TestDeposedPrimaryLosesItsTraffic(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	primary := map[string]string{"role": "primary"}
	w.create(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "writes"}, Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: primary}})
	w.must(w.admin.Patch(t.Context(), w.originalPod(), mergePatch(`{"metadata":{"labels":{"role":"primary"}}}`)))
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.markNotReady()
	l.waitFor("the endpoint is kept", func() bool { return isReady(w.originalPod()) })
	w.create(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "promoted", Labels: primary}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "db"}}}})
	l.waitFor("the endpoint is removed", func() bool { return !isReady(w.originalPod()) })
	l.expectFor(10*time.Second, "the endpoint stays away", func() bool { return !isReady(w.originalPod()) })
}
