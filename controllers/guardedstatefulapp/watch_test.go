// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// recordingQueue notes the names of the apps that are enqueued with a delay.
type recordingQueue struct {
	queue
	names []string
}

func (q *recordingQueue) AddAfter(app reconcile.Request, _ time.Duration) {
	q.names = append(q.names, app.Name)
}

func TestNeighboursAreEnqueued(t *testing.T) {
	app := func(namespace, name, workload, host string) *v1alpha1.GuardedStatefulApp {
		return &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Generation: 1},
			Spec:   v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{Kind: "StatefulSet", Name: workload}},
			Status: v1alpha1.GuardedStatefulAppStatus{ObservedGeneration: 1, Members: []v1alpha1.Member{{Host: host}}}}
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	ours := app("shop", "ours", "db", "node-1")
	r := &Reconciler{Client: fakeapi.WithIndexes(fakeapi.NewClientBuilder(scheme)).
		WithObjects(ours, app("lab", "neighbour", "db", "node-1"), app("shop", "rival", "db", ""), app("shop", "elsewhere", "web", "node-2")).Build()}
	handle := r.enqueueNeighbours()
	from := func(change func(*v1alpha1.GuardedStatefulApp)) func(queue) {
		before := ours.DeepCopy()
		change(before)
		return func(q queue) { handle.Update(t.Context(), event.UpdateEvent{ObjectOld: before, ObjectNew: ours}, q) }
	}
	for name, c := range map[string]struct {
		event func(queue)
		want  string
	}{
		"the spec changes":       {from(func(g *v1alpha1.GuardedStatefulApp) { g.Generation = 0 }), "neighbour rival"},
		"the first status":       {from(func(g *v1alpha1.GuardedStatefulApp) { g.Status = v1alpha1.GuardedStatefulAppStatus{} }), "neighbour rival"},
		"it has ceased to guard": {from(func(g *v1alpha1.GuardedStatefulApp) { g.Finalizers = []string{v1alpha1.FinalizerApp} }), "neighbour rival"},
		"another status":         {from(func(g *v1alpha1.GuardedStatefulApp) { g.Status.Healthy = "0/1" }), ""},
		"it is deleted":          {func(q queue) { handle.Delete(t.Context(), event.DeleteEvent{Object: ours}, q) }, "neighbour rival"},
		"the manager starts":     {func(q queue) { handle.Create(t.Context(), event.CreateEvent{Object: ours, IsInInitialList: true}, q) }, ""},
	} {
		q := &recordingQueue{}
		c.event(q)
		slices.Sort(q.names)
		if got := strings.Join(q.names, " "); got != c.want {
			t.Errorf("%s: %q are enqueued, want %q", name, got, c.want)
		}
	}
}

func TestChangeOfAnIncidentEnqueuesWhomItConcerns(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	r := &Reconciler{Client: fakeapi.WithIndexes(fakeapi.NewClientBuilder(scheme)).Build()}
	before := &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepRecovering, Verdict: "Lost",
		Pods: []v1alpha1.IncidentPod{{Namespace: "shop", App: "a"}, {Namespace: "shop", App: "b"}}}}
	type status = v1alpha1.HostIncidentStatus
	for name, c := range map[string]struct {
		change func(*status)
		want   string
	}{
		"a pod recovers":  {func(s *status) { s.Pods[1].RecoveredAt, s.Next = &metav1.Time{}, "waiting for a" }, "b"},
		"a restore point": {func(s *status) { s.RestorePoints = []v1alpha1.IncidentRestorePoint{{Namespace: "shop", App: "a"}} }, "a"},
		"other steps":     {func(s *status) { s.Steps = []v1alpha1.HelpStep{{Kind: "Attest"}} }, ""},
		"a later reading": {func(s *status) { s.Evidence = []v1alpha1.EvidenceRecord{{Source: "Lease"}} }, ""},
		"maintenance":     {func(s *status) { s.Evidence = []v1alpha1.EvidenceRecord{{Source: "Maintenance"}} }, "a b"},
		"the verdict":     {func(s *status) { s.Verdict = "Healthy" }, "a b"},
		"it is blocked":   {func(s *status) { s.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionBlocked}} }, "a b"},
	} {
		q, after := &recordingQueue{}, before.DeepCopy()
		c.change(&after.Status)
		r.enqueueForIncident().Update(t.Context(), event.UpdateEvent{ObjectOld: before, ObjectNew: after}, q)
		if got := strings.Join(q.names, " "); got != c.want {
			t.Errorf("%s: %q are enqueued, want %q", name, got, c.want)
		}
	}
}
