// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

func (s *rack) refuseNodesAndPods() {
	s.Client = interceptor.NewClient(s.Client.(client.WithWatch), fakeapi.Webhook(func(_ string, o client.Object) error {
		switch o.(type) {
		case *corev1.Node, *corev1.Pod:
			return fakeapi.ErrDenied
		}
		return nil
	}))
}

// failOnce reconciles once, and expects that a refusal is told and tried again.
func (s *rack) failOnce() {
	s.Helper()
	recorded := events.NewFakeRecorder(100)
	s.Events = recorded
	if _, err := s.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: "rack"}}); err == nil {
		s.Error("the write is not tried again")
	}
	fakeapi.ExpectWarning(s.T, recorded)
}

func TestDrillEndsDespiteRefusedEvictionAndUncordon(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"}, newPod("db-0", "a", "StatefulSet"))
	api := s.Client
	s.run(lookSoon)
	s.refuseNodesAndPods()
	s.expect(s.run(lookEvery), v1alpha1.DrillDraining, fakeapi.Denial)
	s.clock.Step(stepTimeout)
	s.failOnce()
	s.expect(s.run(0), v1alpha1.DrillRefused, fakeapi.Denial)
	s.Client = api
	if s.run(lookSoon); s.node("a").Spec.Unschedulable {
		t.Error("the host stays cordoned")
	}
}

func TestDrillEndsDespiteRefusedCordon(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.refuseNodesAndPods()
	s.failOnce()
	s.clock.Step(stepTimeout + time.Second)
	s.expect(s.run(lookEvery), v1alpha1.DrillRefused, "not cordoned")
}
