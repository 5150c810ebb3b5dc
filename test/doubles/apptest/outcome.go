// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package apptest

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// Now is the time on the clock of the reconciler.
var Now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// Outcome is the result of one or more reconciles.
type Outcome struct {
	client.WithWatch
	T          *testing.T
	Reconciler *guardedstatefulapp.Reconciler
	App        v1alpha1.GuardedStatefulApp
	Err        error
	key        client.ObjectKey
}

// Reconcile creates the objects, and reconciles the app once.
func (c *Cluster) Reconcile(t *testing.T) *Outcome {
	t.Helper()
	out := &Outcome{T: t, WithWatch: c.newClient(t), key: client.ObjectKeyFromObject(c.App)}
	clock := monotonic.NewClock(clocktesting.NewFakeClock(Now))
	live := interceptor.NewClient(out.WithWatch, interceptor.Funcs{
		Get: func(ctx context.Context, api client.WithWatch, key client.ObjectKey, object client.Object, opts ...client.GetOption) error {
			if _, account := object.(*corev1.ServiceAccount); account && c.AccountsUnreadable {
				return errors.New("no answer")
			}
			return api.Get(ctx, key, object, opts...)
		},
		List: func(ctx context.Context, api client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if list.GetObjectKind().GroupVersionKind().Kind == "VolumeSnapshotClassList" && c.ClassesError != nil {
				return c.ClassesError
			}
			if _, ofReplicas := list.(*longhorn.ReplicaList); ofReplicas && c.ReplicasError != nil {
				return c.ReplicasError
			}
			return api.List(ctx, list, opts...)
		}})
	out.Reconciler = &guardedstatefulapp.Reconciler{Client: fakeapi.Refusing(trimming(out.WithWatch), c.Refused...), Live: live, Clock: clock,
		Prober: observation.NewProber(clock, func(string) {}), Self: "manager"}
	out.Reconcile()
	return out
}

// trimming returns a client that reads pods as the manager's cache has them.
func trimming(api client.WithWatch) client.WithWatch {
	return interceptor.NewClient(api, interceptor.Funcs{
		Get: func(ctx context.Context, api client.WithWatch, key client.ObjectKey, object client.Object, opts ...client.GetOption) error {
			err := api.Get(ctx, key, object, opts...)
			if p, isPod := object.(*corev1.Pod); isPod {
				trim.ForCache(p)
			}
			return err
		},
		List: func(ctx context.Context, api client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			err := api.List(ctx, list, opts...)
			if pods, ofPods := list.(*corev1.PodList); ofPods {
				for i := range pods.Items {
					trim.ForCache(&pods.Items[i])
				}
			}
			return err
		}})
}

// Reconcile reconciles the app again.
func (o *Outcome) Reconcile() {
	o.T.Helper()
	_, o.Err = o.Reconciler.Reconcile(o.T.Context(), ctrl.Request{NamespacedName: o.key})
	if err := o.Get(o.T.Context(), o.key, &o.App); err != nil {
		o.T.Fatal(err)
	}
	for _, c := range o.App.Status.Conditions {
		if c.Message == c.Reason {
			o.T.Errorf("the message of condition %s only repeats its reason %s", c.Type, c.Reason)
		}
	}
}

// ExpectCondition fails unless the condition is as given and its message contains all the words.
func (o *Outcome) ExpectCondition(condition string, status metav1.ConditionStatus, reason string, words ...string) {
	o.T.Helper()
	if o.Err != nil {
		o.T.Fatal(o.Err)
	}
	c := meta.FindStatusCondition(o.App.Status.Conditions, condition)
	if c == nil || c.Status != status || c.Reason != reason {
		o.T.Fatalf("%s: %+v, want %s with reason %s", condition, c, status, reason)
	}
	for _, w := range words {
		if !strings.Contains(c.Message, w) {
			o.T.Errorf("%s: message lacks %q: %s", condition, w, c.Message)
		}
	}
}

// ProbeUntil reconciles with a new prober, which dials by dial, until reached returns true.
func (o *Outcome) ProbeUntil(t *testing.T, dial func(ctx context.Context, network, address string) (net.Conn, error), reached func() bool) {
	t.Helper()
	changed := make(chan string, 100)
	prober := observation.NewProber(monotonic.NewClock(clock.RealClock{}), func(host string) { changed <- host })
	prober.Dial = dial
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- prober.Start(ctx) }()
	o.Reconciler.Prober = prober
	for o.Reconcile(); !reached(); o.Reconcile() {
		select {
		case <-changed:
		case <-clock.RealClock{}.After(time.Minute):
			t.Fatalf("not reached within a minute, status %+v", o.App.Status)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// Reasons returns those of the app's findings.
func Reasons(app v1alpha1.GuardedStatefulApp) (out []string) {
	for _, f := range app.Status.Findings {
		out = append(out, f.Reason)
	}
	return out
}

// MessageOf returns the message of a condition, or "".
func MessageOf(s *v1alpha1.GuardedStatefulAppStatus, condition string) string {
	for _, c := range s.Conditions {
		if c.Type == condition {
			return c.Message
		}
	}
	return ""
}

// Must ends the test on an error.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
