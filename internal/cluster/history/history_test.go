// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package history_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func incident(name string, step v1alpha1.IncidentStep, ago time.Duration) *v1alpha1.HostIncident {
	return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: name},
		Status: v1alpha1.HostIncidentStatus{Step: step, LastObserved: &metav1.Time{Time: now.Add(-ago)}}}
}

func labelled(h *v1alpha1.HostIncident) *v1alpha1.HostIncident {
	h = h.DeepCopy()
	h.Labels = map[string]string{v1alpha1.LabelSettled: "true"}
	return h
}

func store(t *testing.T, objects ...client.Object) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	builder := fake.NewClientBuilder().WithScheme(scheme)
	for _, o := range objects {
		builder.WithRuntimeObjects(o.DeepCopyObject())
	}
	return builder.Build()
}

func steps(t *testing.T, from client.Reader) (found []string) {
	t.Helper()
	all, err := history.List(t.Context(), from)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range all {
		found = append(found, h.Name+" "+string(h.Status.Step))
	}
	return found
}

func TestListHasAllIncidents(t *testing.T) {
	old, open := incident("b", v1alpha1.StepClosed, time.Hour), incident("b", v1alpha1.StepFencing, 0)
	fenced := old.DeepCopy()
	fenced.Status.Attempts = []v1alpha1.Attempt{{ID: "off-1"}}
	for _, c := range []struct {
		name         string
		stored, seen *v1alpha1.HostIncident
		// sent counts the incidents that the API server sends. Two are another node's: one is open, and one is settled.
		sent int
	}{
		{"a settled incident comes from the cache", labelled(old), labelled(old), 1},
		{"the cache has not seen the label", labelled(old), old, 1},
		{"the label is missing", old, old, 2},
		{"the cache has not seen the incident", open, nil, 2},
		{"the cache has not seen its end", labelled(old), open, 4},
		{"the cache has not seen its deletion", nil, open, 3},
		{"the cache has a deleted incident of the same name", open, labelled(old), 2},
		{"somebody has labelled an open incident", labelled(open), labelled(open), 4},
		{"the cache has not seen that either", labelled(open), incident("b", v1alpha1.StepHolding, time.Hour), 4},
		{"somebody has labelled a fence of the last day", labelled(fenced), labelled(fenced), 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			with := func(h *v1alpha1.HostIncident) client.WithWatch {
				all := []client.Object{labelled(incident("a", v1alpha1.StepRetired, time.Hour)), incident("c", v1alpha1.StepHolding, 0)}
				if h != nil {
					all = append(all, h)
				}
				return store(t, all...)
			}
			api, sent := with(c.stored), 0
			counting := interceptor.NewClient(api, interceptor.Funcs{List: func(ctx context.Context, api client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				err := api.List(ctx, list, opts...)
				sent += len(list.(*v1alpha1.HostIncidentList).Items)
				return err
			}})
			got := steps(t, history.Reader{Reader: counting, Cache: with(c.seen), Clock: clocktesting.NewFakePassiveClock(now)})
			if want := steps(t, api); !slices.Equal(got, want) || sent != c.sent {
				t.Errorf("got %q after %d were sent, want %q after %d", got, sent, want, c.sent)
			}
		})
	}
}

func TestOnlyTheCacheMayFail(t *testing.T) {
	works, down := store(t, labelled(incident("a", v1alpha1.StepClosed, time.Hour))), errors.New("down")
	fails := interceptor.NewClient(works, interceptor.Funcs{List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return down }})
	clock := clocktesting.NewFakePassiveClock(now)
	if got := steps(t, history.Reader{Reader: works, Cache: fails, Clock: clock}); len(got) != 1 {
		t.Errorf("without a cache, the list has %q", got)
	}
	if _, err := history.List(t.Context(), history.Reader{Reader: fails, Cache: works, Clock: clock}); !errors.Is(err, down) {
		t.Errorf("without an API server, the error is %v", err)
	}
}
