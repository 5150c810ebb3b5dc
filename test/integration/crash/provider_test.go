// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

const instance = "aws:///zone-a/i-0a"

// newCloudCluster returns a cluster without fence devices, in which host a is an instance that is an hour old.
func newCloudCluster(t *testing.T, finalizers string, change ...func(*v1alpha1.GuardedStatefulApp)) *testCluster {
	t.Helper()
	w := newCheckedCluster(t, change...)
	w.clock.SetTime(time.Now().Add(time.Hour)) // the API server gives objects its own time
	w.config.Providers = &v1alpha1.Providers{Trusted: []string{" AWS:// "}, MinNodeAgeSeconds: 600}
	w.must(w.admin.Delete(t.Context(), &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-rack"}}))
	w.must(w.admin.Patch(t.Context(), w.node("a"), mergePatch(`{"metadata":{"finalizers":[`+finalizers+`]},"spec":{"providerID":"`+instance+`"}}`)))
	return w
}

// reportGone records the cloud controller manager's Event about a Node that is not Ready.
func (w *testCluster) reportGone(name string, uid types.UID, at time.Time) {
	w.t.Helper()
	w.updateNodeStatus(func(s *corev1.NodeStatus) { s.Conditions[0].Status = corev1.ConditionUnknown })
	w.create(&corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: w.name + "-" + name}, Reason: admission.ReasonDeletingNode,
		InvolvedObject: corev1.ObjectReference{Kind: "Node", Name: w.nodeName("a"), UID: uid}, LastTimestamp: metav1.NewTime(at)})
}

func (w *testCluster) unproven() bool {
	return w.incident().Status.Proof == nil && isHeld(w.originalPod())
}

// TestCloudControllerReportIsProof uses an app in mode Shadow. Reports about an earlier failure or another Node do not
// count. The leader crashes after the proof.
func TestCloudControllerReportIsProof(t *testing.T) {
	t.Parallel()
	w := newCloudCluster(t, "", func(g *v1alpha1.GuardedStatefulApp) { g.Spec.Mode = v1alpha1.ModeShadow })
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	l.waitFor("status says what ends the hold", w.blockedBecause("terminate the instance"))
	w.config.Providers.MinNodeAgeSeconds = 0
	w.reportGone("earlier", w.node("a").UID, w.incident().CreationTimestamp.Add(-time.Second))
	w.reportGone("other", "of-a-namesake", w.clock.Now())
	l.expectFor(8*time.Second, "nothing is proven", w.unproven)

	w.reportGone("now", w.node("a").UID, w.clock.Now())
	l.waitFor("the proof is journalled", func() bool { return w.incident().Status.Proof != nil })
	l = w.startManager()
	l.waitFor("the pod is released and detached", stepIs(w, v1alpha1.StepRecovering))
	h := w.incident()
	if p := h.Status.Proof; p.Strength != v1alpha1.ProofGone || p.Method != "provider+silence" || h.Spec.ProviderID != instance || w.originalPod() != nil ||
		!isTrueBecause(h.Status.Conditions, v1alpha1.ConditionProofEstablished, v1alpha1.ReasonVerifiedGone) {
		t.Errorf("proof %+v of %+v with conditions %+v", p, h.Spec, h.Status.Conditions)
	}
	protected := func() bool { return w.node("a").Labels[v1alpha1.LabelCarries] != "" }
	l.expectFor(2*time.Second, "the Node stays protected while Kubernetes may need its taint", protected)
	w.advanceClock(time.Minute)
	l.waitFor("the Node can be deleted", func() bool { return !protected() })
}

// TestReportCountsForManagerThatCameLate terminates an instance together with the manager's. The next manager on the new node
// finds a record of answers, but one that has begun after the loss.
func TestReportCountsForManagerThatCameLate(t *testing.T) {
	t.Parallel()
	w := newCloudCluster(t, "")
	l := w.startManager()
	l.observeHealthy()
	l.stop()
	w.cutPower()
	w.set(func() { w.records = observation.StoredRecords{} })
	w.advanceClock(10 * time.Minute)
	w.reportGone("now", w.node("a").UID, w.clock.Now())
	for range 2 {
		l.stop()
		l = w.startManager()
		l.reconcileApps()
		l.waitFor("the wait is named", w.blockedBecause("when the report has stood for"))
		l.expectFor(8*time.Second, "nothing is proven", w.unproven)
	}
	w.advanceClock(7 * time.Minute)
	l.waitFor("the pod is released and detached", stepIs(w, v1alpha1.StepRecovering))
}

// TestKarpenterReplacesHungHost follows Karpenter: it deletes the Node, evicts the pod, and removes its finalizer.
func TestKarpenterReplacesHungHost(t *testing.T) {
	t.Parallel()
	w := newCloudCluster(t, `"karpenter.sh/termination"`)
	l := w.startManager()
	l.observeHealthy()
	if got := w.node("a").Finalizers; !slices.Contains(got, v1alpha1.FinalizerNode) || !slices.Contains(got, admission.KarpenterFinalizer) {
		t.Fatalf("the Node has the finalizers %v", got)
	}
	w.must(w.admin.Status().Patch(t.Context(), w.originalPod(), mergePatch(`{"status":{"containerStatuses":[{"name":"db","image":"db","imageID":"","ready":true,"restartCount":0,"state":{"running":{}}}]}}`)))
	w.hangHost()
	l.waitFor("evictions are refused", func() bool { return w.heldList() != "" })
	w.must(w.admin.Delete(t.Context(), w.node("a")))
	l.waitFor("evictions are allowed", func() bool { return admission.Evictable(w.originalPod()) && w.heldList() == "" })
	w.must(w.admin.Delete(t.Context(), w.originalPod(), client.GracePeriodSeconds(1)))

	claim := unstructured.Unstructured{Object: map[string]any{"status": map[string]any{"providerID": instance}}}
	w.cutPower()
	w.must(w.admin.Patch(t.Context(), w.node("a"), mergePatch(`{"metadata":{"finalizers":["guard.holdfast.dev/node"]}}`)))
	for _, claims := range [][]unstructured.Unstructured{nil, {claim, claim}} {
		w.set(func() { w.nodeClaims = claims })
		l.expectFor(4*time.Second, "Karpenter has not looked at the instance", w.unproven)
	}
	w.set(func() { w.nodeClaims = []unstructured.Unstructured{claim} })
	l.waitFor("the pod is released and detached", stepIs(w, v1alpha1.StepRecovering))
	if by := w.incident().Status.Proof.AttemptID; by != "Karpenter" {
		t.Errorf("the proof is by %q", by)
	}
	w.advanceClock(time.Minute)
	l.reconcileHost()
	if err := w.admin.Get(t.Context(), client.ObjectKey{Name: w.nodeName("a")}, &corev1.Node{}); !apierrors.IsNotFound(err) {
		t.Errorf("the Node stays after its pods and volumes have left: %v", err)
	}
}

func TestOverrideEndsTheFinalizerOfANode(t *testing.T) {
	t.Parallel()
	w := newCloudCluster(t, `"karpenter.sh/termination"`)
	l := w.startManager()
	l.observeHealthy()
	w.must(w.admin.Patch(t.Context(), w.node("a"), mergePatch(`{"metadata":{"annotations":{"guard.holdfast.dev/override":"ticket 4711"}}}`)))
	l.reconcileHost()
	if got := w.node("a").Finalizers; !slices.Equal(got, []string{admission.KarpenterFinalizer}) {
		t.Errorf("the Node has the finalizers %v", got)
	}
}
