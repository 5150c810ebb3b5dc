// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestOddClaimNameStaysOutOfTheList(t *testing.T) {
	for _, name := range []string{"x,a/b=data", "x,other=data", "data-*"} {
		s := apptest.NewCluster()
		odd := corev1.Volume{Name: "odd", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}}
		s.Pod.Spec.Volumes = append(s.Pod.Spec.Volumes, odd)
		s.Template().Spec.Volumes = s.Pod.Spec.Volumes
		saw, shop := s.Reconcile(t), &corev1.Namespace{}
		apptest.Must(t, saw.Get(t.Context(), client.ObjectKey{Name: "shop"}, shop))
		if list := shop.Annotations[v1alpha1.AnnotationClaims]; list != "app=data@db-0" || !slices.Equal(saw.App.Status.Members[0].Claims, []string{"data"}) {
			t.Errorf("with the claim %q the list is %q, and the members are %v", name, list, saw.App.Status.Members)
		}
	}
}

// TestSpoiltListHeals begins with what 0.8.0 wrote for odd claim names. Their app may be gone since.
func TestSpoiltListHeals(t *testing.T) {
	s := apptest.NewCluster()
	saw, ns := s.Reconcile(t), &corev1.Namespace{}
	ns.Name, ns.Annotations = "typo", map[string]string{v1alpha1.AnnotationClaims: "=data,a/b=data-db-0@db-0,piece"}
	apptest.Must(t, saw.Create(t.Context(), ns))
	for _, app := range guardedstatefulapp.ListedApps(ns) {
		_, err := saw.Reconciler.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: ns.Name, Name: app}})
		apptest.Must(t, err)
	}
	apptest.Must(t, saw.Get(t.Context(), client.ObjectKeyFromObject(ns), ns))
	if len(ns.Annotations) > 0 {
		t.Errorf("the lists are %v", ns.Annotations)
	}
}
