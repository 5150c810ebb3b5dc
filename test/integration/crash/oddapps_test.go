// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
)

// TestInvalidSelectorCostsOthersNothing: somebody creates an app from an export, with its finalizer, and with a typo. A pod
// on the host still has its label.
func TestInvalidSelectorCostsOthersNothing(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	neighbour := w.addApp("typo")
	w.startManager().observeHealthy()
	key, g := client.ObjectKey{Namespace: neighbour.namespace, Name: neighbour.name}, &v1alpha1.GuardedStatefulApp{}
	w.must(w.admin.Get(t.Context(), key, g))
	w.patch(g, `{"metadata":{"finalizers":null}}`)
	w.must(w.admin.Delete(t.Context(), g))
	g.ObjectMeta = metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Finalizers: []string{v1alpha1.FinalizerApp}}
	typo := metav1.LabelSelectorRequirement{Key: "app", Operator: "in", Values: []string{"db"}}
	g.Spec.WorkloadRef, g.Spec.PodSelector = nil, &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{typo}}
	w.create(g)

	l := w.startManager()
	l.reconcileApps()
	w.must(w.admin.Get(t.Context(), key, g))
	if c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionAccepted); c == nil || !strings.Contains(c.Message, `"in"`) {
		t.Errorf("the app does not name the typo: %+v", c)
	}
	if all, err := probes.StandbyTargets(l.cache, l.hostReconciler.Hosts.Clock)(t.Context()); len(all[w.name+"/db"]) == 0 {
		t.Errorf("the standby does not probe the other tenant: %v", err)
	}
	w.cutPower()
	l.waitFor("both pods are released", func() bool { return w.isReleased() && w.originalPodOf(neighbour) == nil })
	w.must(w.admin.Delete(t.Context(), g))
	l.waitFor("the app is gone", func() bool {
		l.reconcileApps()
		return apierrors.IsNotFound(w.admin.Get(t.Context(), key, g))
	})
}

// TestUnreadablePortIsRefused: one app with a number beyond 32 bits would keep the manager from reading any list of apps.
func TestUnreadablePortIsRefused(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	for _, kind := range []string{"tcpSocket", "httpGet", "grpc", "postgresql"} {
		patch := mergePatch(`{"spec":{"health":{"probes":[{"name":"sql","` + kind + `":{"port":54325432543}}]}}}`)
		if err := w.admin.Patch(t.Context(), w.app(), patch, client.DryRunAll); !apierrors.IsInvalid(err) ||
			!strings.Contains(err.Error(), "a port is a number") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// TestLargeAppThatWasStoredEarlier: its selector is too large for the cache, and its finalizers and annotations are too.
func TestLargeAppThatWasStoredEarlier(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	large := w.addApp("large")
	key, g := client.ObjectKey{Namespace: large.namespace, Name: large.name}, &v1alpha1.GuardedStatefulApp{}
	w.must(w.admin.Get(t.Context(), key, g))
	w.patch(g, `{"metadata":{"finalizers":null}}`)
	w.must(w.admin.Delete(t.Context(), g))
	const foreign = "example.com/backup"
	g.ObjectMeta = metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Finalizers: []string{foreign}, Annotations: map[string]string{"note": strings.Repeat("x", 200<<10)}}
	none := metav1.LabelSelectorRequirement{Key: "app", Operator: metav1.LabelSelectorOpNotIn, Values: slices.Repeat([]string{strings.Repeat("x", 63)}, 1000)}
	g.Spec.WorkloadRef, g.Spec.PodSelector = nil, &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{none}}
	w.create(g)
	before := g.DeepCopy()

	l := w.startManager()
	l.observeHealthy()
	l.reconcileApps()
	w.must(w.admin.Get(t.Context(), key, g))
	c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionPostureClean)
	if c == nil || !strings.Contains(c.Message, "spec.podSelector has ") || len(g.Status.Members) != 1 {
		t.Fatalf("the status is %+v", g.Status)
	}
	w.cutPower()
	l.waitFor("its pod is held", func() bool { p := w.originalPodOf(large); return p != nil && p.Labels[v1alpha1.LabelHold] != "" })
	l.waitFor("both pods are released", func() bool { return w.isReleased() && w.originalPodOf(large) == nil })
	w.must(w.admin.Delete(t.Context(), g))
	l.waitFor("only the other finalizer is left", func() bool {
		l.reconcileApps()
		w.must(w.admin.Get(t.Context(), key, g))
		return slices.Equal(g.Finalizers, []string{foreign})
	})
	if !reflect.DeepEqual(g.Spec, before.Spec) || !maps.Equal(g.Annotations, before.Annotations) {
		t.Error("a write has changed the spec or the annotations")
	}
}
