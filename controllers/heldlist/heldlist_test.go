// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package heldlist_test

import (
	"cmp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/heldlist"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// newAPI returns a namespace with a list, and pods that are written as "name=incident" or "name".
func newAPI(listed, pods string) client.Client {
	objects := []client.Object{&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: map[string]string{v1alpha1.AnnotationHeld: listed}}},
		&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "lab", Name: "other", Labels: map[string]string{v1alpha1.LabelHold: "a"}}}}
	for _, pod := range strings.Fields(pods) {
		name, incident, held := strings.Cut(pod, "=")
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}}
		if held {
			p.Labels = map[string]string{v1alpha1.LabelHold: incident}
		}
		objects = append(objects, p)
	}
	return fake.NewClientBuilder().WithObjects(objects...).Build()
}

func TestListFollowsFromPods(t *testing.T) {
	const canary = "holdfast-canary-held=holdfast-canary"
	for name, c := range map[string]struct{ listed, cached, live, want string }{
		"held pods are listed in order":            {cached: "db-1=b db-0=a web", want: "db-0=a,db-1=b"},
		"a pod that is no longer held goes":        {listed: "db-0=a,db-1=b", cached: "db-0 db-1=b", want: "db-1=b"},
		"a pod that is gone goes":                  {listed: "db-0=a,bare"},
		"a renewed hold names the new incident":    {listed: "db-0=a", cached: "db-0=b", want: "db-0=b"},
		"a hold that the cache lacks stays listed": {listed: "db-0=a", cached: "db-0", live: "db-0=a", want: "db-0=a"},
		"the canary stays without its pod":         {listed: canary + ",db-0=a", want: canary},
		"the canary is listed once":                {listed: canary, cached: canary, want: canary},
	} {
		t.Run(name, func(t *testing.T) {
			r := &heldlist.Reconciler{Client: newAPI(c.listed, c.cached), Live: newAPI(c.listed, cmp.Or(c.live, c.cached))}
			shop := client.ObjectKey{Name: "shop"}
			if _, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: shop}); err != nil {
				t.Fatal(err)
			}
			var ns corev1.Namespace
			if err := r.Client.Get(t.Context(), shop, &ns); err != nil || ns.Annotations[v1alpha1.AnnotationHeld] != c.want {
				t.Errorf("the list is %q (%v), want %q", ns.Annotations[v1alpha1.AnnotationHeld], err, c.want)
			}
		})
	}
}

func TestRefusedListIsTold(t *testing.T) {
	api, recorded := newAPI("", "db-0=a"), events.NewFakeRecorder(1)
	r := &heldlist.Reconciler{Client: fakeapi.Refusing(api, "update shop"), Live: api, Events: recorded}
	if _, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: "shop"}}); err == nil {
		t.Error("the write is not tried again")
	}
	fakeapi.ExpectWarning(t, recorded)
}
