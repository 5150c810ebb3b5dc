// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TestVolumeIsReplacedOnlyWithoutItsGuard plays what the storage guide says of Piraeus, which changes a volume's affinity by deleting
// the volume, removing its finalizers and creating it again.
func TestVolumeIsReplacedOnlyWithoutItsGuard(t *testing.T) {
	ctx := withPolicies(t)
	us, storage := holdfast.client(t), identity{user: "system:serviceaccount:piraeus-datastore:linstor-affinity-controller"}.client(t)
	pv := persistentVolume(volume, nil)("replaced").(*corev1.PersistentVolume)
	must(t, us.Create(ctx, pv))
	pv.Status.Phase = corev1.VolumeBound
	must(t, us.Status().Update(ctx, pv))
	must(t, storage.Delete(ctx, pv))
	finish := func() error {
		return storage.Patch(ctx, pv, client.RawPatch(types.MergePatchType, []byte(noFinalizers)))
	}
	if err := finish(); err == nil || !strings.Contains(err.Error(), "VolumeProtection") {
		t.Fatalf("a guarded volume can vanish under its pod: %v", err)
	}

	must(t, us.Patch(ctx, pv, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":null}}`)))) // as in mode Observe
	must(t, finish())
	must(t, storage.Create(ctx, persistentVolume(nil, nil)(pv.Name)))
}
