// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package maintenance_test

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/maintenance"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

const key = v1alpha1.AnnotationMaintenance

// nodeTest is one Node at 17:30, and the controller.
type nodeTest struct {
	*testing.T
	*maintenance.Reconciler
	clock  *clocktesting.FakeClock
	events *events.FakeRecorder
}

func newNodeTest(t *testing.T, value string, hooks interceptor.Funcs) nodeTest {
	clock := clocktesting.NewFakeClock(time.Date(2026, 12, 21, 17, 30, 0, 0, time.UTC))
	recorder := events.NewFakeRecorder(10)
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-3", Annotations: map[string]string{key: value, "theirs": "stays"}}}
	c := fake.NewClientBuilder().WithObjects(node).WithInterceptorFuncs(hooks).Build()
	return nodeTest{t, &maintenance.Reconciler{Client: c, Events: recorder, Clock: monotonic.NewClock(clock)}, clock, recorder}
}

func (s nodeTest) reconcile() ctrl.Result {
	s.Helper()
	next, err := s.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: "node-3"}})
	if err != nil {
		s.Fatal(err)
	}
	return next
}

func (s nodeTest) node() *corev1.Node {
	s.Helper()
	var node corev1.Node
	if err := s.Client.Get(s.Context(), client.ObjectKey{Name: "node-3"}, &node); err != nil {
		s.Fatal(err)
	}
	return &node
}

func (s nodeTest) expectAnnotation(value string) {
	s.Helper()
	if got := s.node().Annotations; got[key] != value || got["theirs"] != "stays" {
		s.Errorf("annotations %v, want %q", got, value)
	}
}

func (s nodeTest) nextEvent() string {
	select {
	case e := <-s.events.Events:
		return e
	default:
		return ""
	}
}

func (s nodeTest) annotate(value string) {
	s.Helper()
	node := s.node()
	node.Annotations[key] = value
	if err := s.Client.Update(s.Context(), node); err != nil {
		s.Fatal(err)
	}
}

func TestDurationBecomesEndTime(t *testing.T) {
	s := newNodeTest(t, "30m", interceptor.Funcs{})
	s.reconcile()
	s.expectAnnotation("2026-12-21T18:00:00Z")
	if e := s.nextEvent(); !strings.Contains(e, "Normal Maintenance") || !strings.Contains(e, "until 2026-12-21T18:00:00Z") {
		t.Errorf("event %q", e)
	}
	s.clock.Step(10 * time.Minute)
	s.reconcile() // a later reconcile, perhaps by the next leader
	s.expectAnnotation("2026-12-21T18:00:00Z")
	s.annotate("30m") // the same duration again extends the maintenance
	s.reconcile()
	s.expectAnnotation("2026-12-21T18:10:00Z")
}

func TestEndTimeKeptForAnHour(t *testing.T) {
	s := newNodeTest(t, "2026-12-21T18:00:00Z", interceptor.Funcs{})
	next := s.reconcile()
	if next.RequeueAfter != 90*time.Minute {
		t.Errorf("next reconcile after %s", next.RequeueAfter)
	}
	s.clock.Step(next.RequeueAfter - time.Second)
	s.reconcile()
	s.expectAnnotation("2026-12-21T18:00:00Z")
	s.clock.Step(time.Second)
	s.reconcile()
	s.expectAnnotation("")
	if e := s.nextEvent(); !strings.Contains(e, "Normal MaintenanceEnded") || !strings.Contains(e, "ended at 2026-12-21T18:00:00Z") {
		t.Errorf("event %q", e)
	}
}

func TestInvalidValueIsRemoved(t *testing.T) {
	for value, why := range map[string]string{
		"soon": "neither a duration nor a time", "": "is empty", "169h": "more than a week", "2027-12-21T18:00:00Z": "more than a week",
	} {
		s := newNodeTest(t, value, interceptor.Funcs{})
		s.reconcile()
		s.expectAnnotation("")
		e := s.nextEvent()
		for _, words := range []string{"Warning MaintenanceRefused", key + "=" + value, why, "such as 30m"} {
			if !strings.Contains(e, words) {
				t.Errorf("%q: event %q, want %q", value, e, words)
			}
		}
	}
}

// TestConcurrentChangeIsKept changes the annotation between the controller's read and its write.
func TestConcurrentChangeIsKept(t *testing.T) {
	var s nodeTest
	given := false
	s = newNodeTest(t, "30m", interceptor.Funcs{Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
		if !given {
			given = true
			s.annotate("2h")
		}
		return c.Patch(ctx, o, p, opts...)
	}})
	if next := s.reconcile(); next.RequeueAfter == 0 {
		t.Error("no new reconcile after a conflict")
	}
	s.expectAnnotation("2h")
	s.reconcile()
	s.expectAnnotation("2026-12-21T19:30:00Z")
}
