// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// newIdleReconciler returns a Reconciler that has no devices and runs no probes.
func newIdleReconciler(cached client.Client, live client.Reader, source clock.WithTicker) *Reconciler {
	own := monotonic.NewClock(source)
	devices := &power.Devices{Cache: cached, Clock: own}
	return &Reconciler{Client: cached, Devices: devices, Hosts: hoststate.NewReader(hoststate.Sources{
		Cache: cached, Live: live, Clock: own, Leases: observation.NewLeases(own), Prober: observation.NewProber(own, func(string) {}),
		Devices: devices, Leader: journal.Leader{Self: "manager", CallDeadline: time.Second},
	})}
}

// noLists is a live reader that refuses lists. With leaseProxied, a proxy that does not know the path answers for Leases.
type noLists struct {
	client.Reader
	leaseProxied bool
}

func (r noLists) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if _, ofLease := o.(*coordinationv1.Lease); ofLease && r.leaseProxied {
		return apierrors.NewGenericServerResponse(http.StatusNotFound, "get", coordinationv1.Resource("leases"),
			key.Name, "<html>404 Not Found</html>", 0, true)
	}
	return r.Reader.Get(ctx, key, o, opts...)
}

func (noLists) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return errors.New("a list was read before the hold")
}

// TestHoldFirst checks when the pods of a host are held by the cached state. The cache says in every case that the host
// is silent.
func TestHoldFirst(t *testing.T) {
	for says, c := range map[string]struct {
		// live changes what the API server has, and cached what the cache has.
		live, cached func(*testing.T, client.Client)
		leaseProxied bool
		held         bool
	}{
		"a proxy says that the Lease is missing": {leaseProxied: true},
		"the host is silent":                     {held: true},
		"the kubelet renewed its lease": {live: func(t *testing.T, api client.Client) {
			var lease coordinationv1.Lease
			must(t, api.Get(t.Context(), client.ObjectKeyFromObject(fixtures.FreshLease("h")), &lease))
			lease.Spec.RenewTime = &metav1.MicroTime{Time: lease.Spec.RenewTime.Add(time.Minute)}
			must(t, api.Update(t.Context(), &lease))
		}},
		"the host was booted again": {live: func(t *testing.T, api client.Client) {
			node := fixtures.ReadyNode("h")
			node.Status.NodeInfo.BootID = "b2"
			must(t, api.Status().Update(t.Context(), node))
		}},
		"the Node cannot be read": {live: func(t *testing.T, api client.Client) {
			must(t, api.Delete(t.Context(), fixtures.ReadyNode("h")))
		}},
		"the host had an incident in this boot": {cached: func(t *testing.T, api client.Client) {
			over := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "earlier"},
				Spec: v1alpha1.HostIncidentSpec{NodeName: "h", BootID: "b1", Episode: 1}}
			over.Status.Step = v1alpha1.StepClosed
			must(t, api.Create(t.Context(), over))
		}},
	} {
		t.Run(says, func(t *testing.T) {
			objects := append(fixtures.GuardedPod(), &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}},
				fixtures.ReadyNode("h"), fixtures.FreshLease("h"))
			cache, live := fakeapi.New(t, objects...), fakeapi.New(t, objects...)
			fake := clocktesting.NewFakeClock(time.Now())
			r := newIdleReconciler(cache, noLists{live, c.leaseProxied}, fake)
			r.Hosts.Cached(t.Context(), "h")
			fake.Step(time.Minute)
			if c.cached != nil {
				c.cached(t, cache)
			}
			if c.live != nil {
				c.live(t, live)
			}
			cached := r.roundFor(r.Hosts.Cached(t.Context(), "h"))
			if !cached.state.NeedsLiveLook() {
				t.Fatalf("by the cache, the host is %s", cached.state.Found.Class)
			}
			cached.holdFirst(t.Context())
			var pod corev1.Pod
			must(t, cache.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: "db-0"}, &pod))
			if held := pod.Labels[v1alpha1.LabelHold] != ""; held != c.held {
				t.Errorf("held: %v, want %v", held, c.held)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCallsUnderway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c callsUnderway
		began := time.Now()
		c.wait(t.Context(), time.Minute) // none is under way
		c.begin()
		c.begin()
		time.AfterFunc(time.Second, c.end)
		time.AfterFunc(3*time.Second, c.end)
		c.wait(t.Context(), time.Minute)
		if waited := time.Since(began); waited != 3*time.Second {
			t.Errorf("waited %s, want 3s", waited)
		}
		c.begin()
		c.wait(t.Context(), time.Second)
		if waited := time.Since(began); waited != 4*time.Second {
			t.Errorf("waited %s, want 4s: the limit is a second", waited)
		}
	})
}
