// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// A healthy host is reconciled once a minute, and at once when its kubelet misses a renewal.
func TestLateLeaseIsEnqueued(t *testing.T) {
	m := newTestManager(t, true)
	source := clocktesting.NewFakeClock(time.Now())
	m.Hosts.Clock = monotonic.NewClock(source)
	m.Hosts.Leases = observation.NewLeases(m.Hosts.Clock)
	renew := func() {
		at := metav1.NewMicroTime(source.Now())
		m.Hosts.Leases.ObserveLease(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "h"},
			Spec: coordinationv1.LeaseSpec{RenewTime: &at}}, m.Hosts.Clock.Instant(), false)
	}
	renew()
	result, err := m.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "h"}})
	if err != nil || result.RequeueAfter != nextHealthy {
		t.Fatalf("a healthy host is requeued after %s, %v", result.RequeueAfter, err)
	}

	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
	defer queue.ShutDown()
	if err := m.enqueueLate(t.Context(), queue); err != nil {
		t.Fatal(err)
	}
	m.waitFor("the ticker", source.HasWaiters)
	for range 3 {
		source.Step(14 * time.Second) // a lease of 40 s is late after 15 s
		if late := m.watchedLeases.takeLate(m.Hosts.Leases); len(late) > 0 {
			t.Fatalf("%s is late after 14 s", late)
		}
		renew()
	}
	source.Step(16 * time.Second)
	m.waitFor("the host to be enqueued", func() bool { return queue.Len() == 1 })
	if late := m.watchedLeases.takeLate(m.Hosts.Leases); len(late) > 0 {
		t.Errorf("%s is enqueued again before it is reconciled", late)
	}
}
