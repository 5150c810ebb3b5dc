// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package restore

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestRestoredVolumeKeepsItsReclaimPolicy restores a backup from before the guard into a namespace that has the app, as one does
// that is applied from Git. Velero's last patch then leaves out the label that the new volume has got.
func TestRestoredVolumeKeepsItsReclaimPolicy(t *testing.T) {
	const from, to = "unguarded", "restored"
	s := startSite(t, "older", "emulated-version=1.35")
	s.deploy(t, from, db)
	original, app := s.awaitGuarded(t, from, db), &v1alpha1.GuardedStatefulApp{}
	must(t, s.Client.Patch(t.Context(), original, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`))))
	must(t, s.Client.Get(t.Context(), client.ObjectKey{Namespace: from, Name: db.name}, app))
	must(t, s.Client.Delete(t.Context(), app))
	eventually(t, func(ctx context.Context) error {
		var now corev1.PersistentVolume
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(original), &now); err != nil || len(now.Labels) == 0 {
			return err
		}
		return errors.New("the volume is still guarded")
	})
	backup := s.backUp(t, false, from)

	s.create(t, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: to}},
		&v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: to, Name: db.name}, Spec: app.Spec})
	s.BeforeLastStep = func() { s.awaitGuarded(t, to, db) }
	if err := s.Restore(t.Context(), backup, map[string]string{from: to}); err != nil {
		t.Errorf("the restore fails in part: %v", err)
	}
	if policy := s.awaitGuarded(t, to, db).Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimRetain {
		t.Errorf("the restored volume has the reclaim policy %s, and the original has Retain", policy)
	}
}
