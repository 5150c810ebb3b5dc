// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// TestSharedClaims checks for which claims the policies of older API servers accept several pods at the same time.
func TestSharedClaims(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int32
		mode     corev1.PersistentVolumeAccessMode
		mutating bool
		reader   bool
		want     string
	}{
		"several replicas on a claim for many hosts": {2, corev1.ReadWriteMany, false, false, "app=data"},
		"one replica on a claim for many hosts":      {1, corev1.ReadWriteMany, false, false, ""},
		"several replicas on a claim for one host":   {2, corev1.ReadWriteOnce, false, false, ""},
		"a reader of a claim for many hosts":         {1, corev1.ReadWriteMany, false, true, "app=data@readers"},
		"a reader of a claim for one host":           {1, corev1.ReadWriteOnce, false, true, ""},
		"an API server with MutatingAdmissionPolicy": {2, corev1.ReadWriteMany, true, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.UseDeployment(c.replicas, appsv1.RecreateDeploymentStrategyType)
			s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{c.mode}
			if c.reader {
				reader := s.Pod.DeepCopy()
				reader.Name, reader.UID, reader.OwnerReferences, reader.Spec.Volumes[0].PersistentVolumeClaim.ReadOnly = "reader", "reader", nil, true
				s.MorePods = append(s.MorePods, reader)
			}
			s.NoMutatingPolicies = !c.mutating
			saw := s.Reconcile(t)
			if saw.Err != nil {
				t.Fatal(saw.Err)
			}
			var ns corev1.Namespace
			if err := saw.Get(t.Context(), types.NamespacedName{Name: "shop"}, &ns); err != nil {
				t.Fatal(err)
			}
			if got := ns.Annotations[v1alpha1.AnnotationShared]; got != c.want {
				t.Errorf("shared claims %q, want %q", got, c.want)
			}
			if ns.Annotations[v1alpha1.AnnotationClaims] == "" {
				t.Error("the claim is not guarded")
			}
		})
	}
}
