// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package remediation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

var now = time.Date(2026, 12, 21, 17, 30, 0, 0, time.UTC)

func TestAnswer(t *testing.T) {
	at := func(step v1alpha1.IncidentStep) *v1alpha1.HostIncident {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-a-1"}, Status: v1alpha1.HostIncidentStatus{Step: step, Verdict: "KubeletDown"}}
	}
	node := &corev1.Node{}
	for says, c := range map[string]struct {
		state state
		want  string
	}{
		"a host whose kubelet alone failed is not given up":     {state{node: node, guarded: true, incident: at(v1alpha1.StepHolding)}, "True Unknown KubeletDown held"},
		"a host that is being fenced is not given up":           {state{node: node, guarded: true, incident: at(v1alpha1.StepFencing)}, "True Unknown KubeletDown node-1-a-1"},
		"an incident without a verdict is not given up":         {state{node: node, incident: &v1alpha1.HostIncident{}}, "True Unknown Pending examines"},
		"a fenced host whose pods are released is a success":    {state{node: node, incident: at(v1alpha1.StepResolved)}, "False True PodsReleased released"},
		"pods that are not all released are none":               {state{node: node, guarded: true, incident: at(v1alpha1.StepReleasing)}, "True Unknown KubeletDown node-1-a-1"},
		"a host that only medik8s finds ill is not given up":    {state{node: node, guarded: true}, "True Unknown Pending no failure"},
		"a host without guarded pods is left to others":         {state{node: node}, "False False NothingGuarded others"},
		"a Node that is gone needs no remediator":               {state{guarded: true}, "False False NodeMissing no Node"},
		"a request that timed out has ended, whatever is so":    {state{node: node, guarded: true, timedOut: true, incident: at(v1alpha1.StepHolding)}, "False False TimedOut protects"},
		"a missing Node does not undo that a request has ended": {state{timedOut: true}, "False False TimedOut protects"},
	} {
		a := c.state.answer()
		want := strings.SplitN(c.want, " ", 4)
		if string(a.processing) != want[0] || string(a.succeeded) != want[1] || a.reason != want[2] || !strings.Contains(a.message, want[3]) {
			t.Errorf("%s: %+v, want %s", says, a, c.want)
		}
	}
}

// hostTest is a host with a HostRemediation.
type hostTest struct {
	*testing.T
	*Reconciler
}

func newHostTest(t *testing.T, node *corev1.Node, objects ...client.Object) hostTest {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	node.Name = "node-1"
	request := &v1alpha1.HostRemediation{ObjectMeta: metav1.ObjectMeta{Namespace: "medik8s", Name: "node-1-x7f", Annotations: map[string]string{annotationNode: "node-1"}}}
	c := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(request).WithObjects(append(objects, node, request)...).
		WithIndex(&corev1.Pod{}, indexed.PodNode, func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }).Build()
	clock := clocktesting.NewFakeClock(now)
	return hostTest{t, &Reconciler{Client: c, Live: c, Clock: monotonic.NewClock(clock)}}
}

func (h hostTest) request() (r v1alpha1.HostRemediation, err error) {
	return r, h.Client.Get(h.Context(), client.ObjectKey{Namespace: "medik8s", Name: "node-1-x7f"}, &r)
}

func (h hostTest) reconcile() {
	h.Helper()
	if _, err := h.Reconcile(h.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: "medik8s", Name: "node-1-x7f"}}); err != nil {
		h.Fatal(err)
	}
}

// expect fails unless Succeeded has that status, and the Node that value of the label.
func (h hostTest) expect(succeeded metav1.ConditionStatus, excluded string) {
	h.Helper()
	r, err := h.request()
	if err != nil || !meta.IsStatusConditionPresentAndEqual(r.Status.Conditions, conditionSucceeded, succeeded) {
		h.Errorf("conditions %+v (%v), want Succeeded %s", r.Status.Conditions, err, succeeded)
	}
	h.expectLabel(excluded)
}

func (h hostTest) expectLabel(excluded string) {
	h.Helper()
	var node corev1.Node
	if err := h.Client.Get(h.Context(), client.ObjectKey{Name: "node-1"}, &node); err != nil {
		h.Fatal(err)
	}
	if node.Labels[labelExclude] != excluded || node.Labels["theirs"] != "stays" {
		h.Errorf("the Node has the labels %v, want %s=%q", node.Labels, labelExclude, excluded)
	}
}

func labelled(labels ...string) *corev1.Node {
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"theirs": "stays"}}}
	for _, l := range labels {
		node.Labels[l] = "true"
	}
	return node
}

func TestOtherRemediatorsAreKeptAway(t *testing.T) {
	h := newHostTest(t, labelled(v1alpha1.LabelCarries))
	h.reconcile()
	h.expect(metav1.ConditionUnknown, "true")

	r, err := h.request()
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Client.Delete(t.Context(), &r); err != nil {
		t.Fatal(err)
	}
	h.reconcile()
	h.expectLabel("")
	if _, err := h.request(); !apierrors.IsNotFound(err) {
		t.Errorf("the HostRemediation was deleted and is still there: %v", err)
	}
}

// TestLostHostGoesToOthersOnceItsPodsServeElsewhere: only they may be able to repair or replace it.
func TestLostHostGoesToOthersOnceItsPodsServeElsewhere(t *testing.T) {
	at := func(step v1alpha1.IncidentStep) *v1alpha1.HostIncident {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-a-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"},
			Status: v1alpha1.HostIncidentStatus{Step: step}}
	}
	neverReady := func(waited time.Duration) *v1alpha1.HostIncident {
		h := at(v1alpha1.StepRecovering)
		h.Status.Phases = []v1alpha1.Phase{{Name: string(v1alpha1.StepRecovering), DurationMillis: -1, StartedAt: metav1.NewTime(now.Add(-waited))}}
		return h
	}
	stays := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "paused-0", Labels: map[string]string{v1alpha1.LabelApp: "paused"}},
		Spec: corev1.PodSpec{NodeName: "node-1"}}
	for name, c := range map[string]struct {
		objects  []client.Object
		excluded string
	}{
		"not serving yet":     {[]client.Object{neverReady(time.Minute)}, "true"},
		"never serving":       {[]client.Object{neverReady(6 * time.Minute)}, ""},
		"serving":             {[]client.Object{at(v1alpha1.StepResolved)}, ""},
		"another pod is left": {[]client.Object{at(v1alpha1.StepResolved), stays}, "true"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHostTest(t, labelled(v1alpha1.LabelCarries), c.objects...)
			h.reconcile()
			h.expect(metav1.ConditionTrue, c.excluded)
		})
	}
}

func TestHostWithoutGuardedPodIsLeftToOthers(t *testing.T) {
	h := newHostTest(t, labelled())
	h.reconcile()
	h.expect(metav1.ConditionFalse, "")
}

// TestPodThatWasJustBound: the Node has no label of Holdfast yet.
func TestPodThatWasJustBound(t *testing.T) {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", Labels: map[string]string{v1alpha1.LabelApp: "db"}}, Spec: corev1.PodSpec{NodeName: "node-1"}}
	h := newHostTest(t, labelled(), pod)
	h.reconcile()
	h.expect(metav1.ConditionUnknown, "true")
}

func TestLabelOfSomebodyElseStays(t *testing.T) {
	h := newHostTest(t, labelled(labelExclude))
	h.reconcile()
	h.expect(metav1.ConditionFalse, "true")
}

// TestTimeoutDoesNotLetOthersAtTheHost: the NodeHealthCheck would go on with the next remediator.
func TestTimeoutDoesNotLetOthersAtTheHost(t *testing.T) {
	h := newHostTest(t, labelled(v1alpha1.LabelCarries))
	r, err := h.request()
	if err != nil {
		t.Fatal(err)
	}
	r.Annotations[annotationTimedOut] = "2026-12-21T17:29:00Z"
	if err := h.Client.Update(t.Context(), &r); err != nil {
		t.Fatal(err)
	}
	h.reconcile()
	h.expect(metav1.ConditionFalse, "true")
}

func TestIncidentLooksAtRequestsOfItsHost(t *testing.T) {
	h := newHostTest(t, labelled())
	for host, want := range map[string]int{"node-1": 1, "node-2": 0} {
		if got := h.requestsFor(t.Context(), &v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: host}}); len(got) != want {
			t.Errorf("an incident of %s: requests %v, want %d", host, got, want)
		}
	}
}

func TestLabelGoesAfterForcedDeletion(t *testing.T) {
	h := newHostTest(t, labelled(v1alpha1.LabelCarries))
	h.reconcile()
	sweep := func() {
		t.Helper()
		if _, err := h.sweepNode(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: "node-1"}}); err != nil {
			t.Fatal(err)
		}
	}
	h.Client = interceptor.NewClient(h.Client.(client.WithWatch), interceptor.Funcs{
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return nil }})
	sweep()
	h.expectLabel("true") // only the cache lacks the HostRemediation

	r, err := h.request()
	r.Finalizers = nil
	if err := errors.Join(err, h.Client.Update(t.Context(), &r), h.Client.Delete(t.Context(), &r)); err != nil {
		t.Fatal(err)
	}
	sweep()
	h.expectLabel("")
}

func TestAnswerDespiteRefusedLabel(t *testing.T) {
	guarded := metav1.ObjectMeta{Namespace: "shop", Name: "db-0", Labels: map[string]string{v1alpha1.LabelApp: "db"}}
	h := newHostTest(t, &corev1.Node{}, &corev1.Pod{ObjectMeta: guarded, Spec: corev1.PodSpec{NodeName: "node-1"}})
	h.Client = fakeapi.Refusing(h.Client, "update node-1")
	_, failed := h.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: "medik8s", Name: "node-1-x7f"}})
	r, err := h.request()
	c := meta.FindStatusCondition(r.Status.Conditions, conditionProcessing)
	if failed == nil || err != nil || c == nil || !strings.Contains(c.Message, fakeapi.Denial) {
		t.Errorf("the reconcile ends with %v, and the condition is %+v (%v)", failed, c, err)
	}
}
