// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// barrierReader answers only after the expected number of requests has arrived.
type barrierReader struct {
	client.Reader
	remaining atomic.Int32
	all       chan struct{}
	err       error
}

func (r *barrierReader) wait(ctx context.Context) error {
	if r.remaining.Add(-1) == 0 {
		close(r.all)
	}
	select {
	case <-r.all:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *barrierReader) Get(ctx context.Context, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	o.SetName(key.Name)
	return r.wait(ctx)
}

func (r *barrierReader) List(ctx context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if l, ok := list.(*v1alpha1.HostIncidentList); ok {
		l.Items = []v1alpha1.HostIncident{{ObjectMeta: metav1.ObjectMeta{Name: "of-h"}}}
	}
	return r.wait(ctx)
}

const prefetchedReads = 8

// TestPrefetchReadsConcurrently checks that each prefetched result is returned once, and only to the same read.
func TestPrefetchReadsConcurrently(t *testing.T) {
	live := &barrierReader{all: make(chan struct{})}
	live.remaining.Store(prefetchedReads)
	batch := newIdleReader(fakeapi.New(t), live).prefetch(t.Context(), "h", true)
	var node corev1.Node
	if err := batch.Get(t.Context(), types.NamespacedName{Name: "h"}, &node); err != nil || node.Name != "h" {
		t.Errorf("the Node is %q: %v", node.Name, err)
	}
	var lease coordinationv1.Lease
	if err := batch.Get(t.Context(), types.NamespacedName{Namespace: corev1.NamespaceNodeLease, Name: "h"}, &lease); err != nil ||
		lease.Name != "h" {
		t.Errorf("the lease is %q: %v", lease.Name, err)
	}
	if incidents, err := history.List(t.Context(), batch); err != nil || len(incidents) != 1 || live.remaining.Load() != 0 {
		t.Errorf("the incidents are %v, after %d further requests: %v", incidents, -live.remaining.Load(), err)
	}
	if err := batch.List(t.Context(), &corev1.PodList{}, client.MatchingFields{indexed.PodNode: "h"}); err != nil {
		t.Error(err)
	}
	for name, read := range map[string]func() error{
		"another Node":        func() error { return batch.Get(t.Context(), types.NamespacedName{Name: "i"}, &node) },
		"the same Node again": func() error { return batch.Get(t.Context(), types.NamespacedName{Name: "h"}, &node) },
		"another host's pods": func() error {
			return batch.List(t.Context(), &corev1.PodList{}, client.MatchingFields{indexed.PodNode: "i"})
		},
		"another namespace":              func() error { return batch.List(t.Context(), &coordinationv1.LeaseList{}, client.InNamespace("x")) },
		"a list that was not prefetched": func() error { return batch.List(t.Context(), &v1alpha1.HostAttestationList{}) },
	} {
		before := live.remaining.Load()
		if err := read(); err != nil || live.remaining.Load() != before-1 {
			t.Errorf("%s caused %d requests, want 1: %v", name, before-live.remaining.Load(), err)
		}
	}
}

func TestPrefetchReturnsErrors(t *testing.T) {
	live := &barrierReader{all: make(chan struct{}), err: errors.New("no")}
	live.remaining.Store(prefetchedReads)
	batch := newIdleReader(fakeapi.New(t), live).prefetch(t.Context(), "h", true)
	pods := corev1.PodList{}
	if err := batch.List(t.Context(), &pods, client.MatchingFields{indexed.PodNode: "h"}); !errors.Is(err, live.err) ||
		len(pods.Items) > 0 {
		t.Errorf("got error %v and %d pods", err, len(pods.Items))
	}
	silent := &barrierReader{all: make(chan struct{})}
	silent.remaining.Store(prefetchedReads + 1)
	soon, stop := context.WithCancel(t.Context())
	batch = newIdleReader(fakeapi.New(t), silent).prefetch(t.Context(), "h", true)
	stop()
	if err := batch.Get(soon, types.NamespacedName{Name: "h"}, &corev1.Node{}); !errors.Is(err, context.Canceled) {
		t.Errorf("after cancellation the error is %v", err)
	}
}

// slowReader takes one second for each answer. Nothing else moves its clock.
type slowReader struct {
	client.Reader
	clock *clocktesting.FakeClock
}

func (r slowReader) Get(_ context.Context, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	renewed := metav1.NewMicroTime(time.Unix(1, 0))
	o.SetName(key.Name)
	o.(*coordinationv1.Lease).Spec.RenewTime = &renewed
	r.clock.Step(time.Second)
	return nil
}

func (r slowReader) List(context.Context, client.ObjectList, ...client.ListOption) error { return nil }

// TestGatherLeaseDatesFromRequest checks that a renewal is dated after the request of the last read without it, not
// after that read's answer.
func TestGatherLeaseDatesFromRequest(t *testing.T) {
	fake := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	clock := monotonic.NewClock(fake)
	fake.Step(time.Minute)
	r, slow := NewReader(Sources{Clock: clock, Leases: observation.NewLeases(clock)}), slowReader{clock: fake}
	l := r.newLook("h", live, slow)
	_ = slow.Get(t.Context(), client.ObjectKey{}, &coordinationv1.Lease{}) // the prefetch took a second
	l.gatherLease(t.Context())
	later := metav1.NewMicroTime(time.Unix(2, 0))
	r.Leases.ObserveLease(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "h"}, Spec: coordinationv1.LeaseSpec{RenewTime: &later}},
		clock.Instant(), true)
	if got := r.Leases.Lease("h", true, false); !got.Moved || got.NotBefore != evidence.Instant(time.Minute) {
		t.Errorf("the renewal is dated not before %v, want the instant of the earlier request: %+v", time.Duration(got.NotBefore), got)
	}
}
