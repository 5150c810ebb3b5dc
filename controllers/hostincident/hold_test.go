// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// newIdleReconciler returns a Reconciler that has no devices and runs no probes.
func newIdleReconciler(cached client.Client, live client.Reader, source *clocktesting.FakeClock) *Reconciler {
	own := observation.NewClock(source)
	return &Reconciler{Client: cached, Live: live, Clock: own, Leases: observation.NewLeases(own), Timers: observation.NewTimers(own),
		Prober: observation.NewProber(own, func(string) {}), API: observation.NewAPIContact(own), Devices: &power.Devices{}}
}

// laggingClient reads from a cache that no write reaches, and cannot patch pods.
type laggingClient struct {
	client.Client
	cache client.Reader
}

func (c laggingClient) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	return c.cache.Get(ctx, key, o, opts...)
}

func (c laggingClient) Patch(ctx context.Context, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
	if _, ofPod := o.(*corev1.Pod); ofPod {
		return errors.New("the pod has changed")
	}
	return c.Client.Patch(ctx, o, patch, opts...)
}

// TestHoldHalfAddedEndsWithIncident: the pod is on its namespace's list, its label cannot be written, and the host is
// back before the journal names the pod. An entry that stayed would refuse every eviction of the pod.
func TestHoldHalfAddedEndsWithIncident(t *testing.T) {
	objects := append(guardedPod(), &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}, readyNode("h"), freshLease("h"))
	cache, api := newAPI(t, objects...), newAPI(t, objects...)
	r := newIdleReconciler(laggingClient{api, cache}, api, clocktesting.NewFakeClock(time.Now()))
	listed := func() string {
		var ns corev1.Namespace
		must(t, api.Get(t.Context(), client.ObjectKey{Name: "shop"}, &ns))
		return ns.Annotations[v1alpha1.AnnotationHeld]
	}
	w := r.gather(t.Context(), "h", live)
	must(t, r.openIncident(t.Context(), w))
	for uid := range w.pods {
		if err := r.addHold(t.Context(), w, uid); err == nil {
			t.Fatal("the pod was labelled")
		}
	}
	if listed() == "" {
		t.Fatal("the pod is not on the list")
	}
	must(t, r.runReversible(t.Context(), r.gather(t.Context(), "h", live), verdict.Result{}, plan.Action{Kind: plan.Close}))
	if got := listed(); got != "" {
		t.Errorf("the incident is closed, and the namespace lists %q", got)
	}
}
