// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// TestClaimHasOnlyTheVolumeThatAgrees lets the claim lab/data name a volume whose claimRef names shop/data.
func TestClaimHasOnlyTheVolumeThatAgrees(t *testing.T) {
	const older, younger = -time.Hour, time.Hour
	initContainer := func(c corev1.ContainerStatus) corev1.PodStatus {
		return corev1.PodStatus{Phase: corev1.PodPending, InitContainerStatuses: []corev1.ContainerStatus{c}}
	}
	waits, ended := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}
	starts := initContainer(corev1.ContainerStatus{State: waits})
	for name, c := range map[string]struct {
		age    time.Duration
		node   string
		status corev1.PodStatus
		change func(*corev1.PersistentVolume)
		keeps  bool
	}{
		"a copy whose pod has no node":           {age: younger},
		"a copy whose pod names a node":          {age: younger, node: "a", status: starts},
		"an old claim whose pod has no node":     {age: older},
		"an old claim whose pod has finished":    {age: older, node: "a", status: corev1.PodStatus{Phase: corev1.PodSucceeded, ContainerStatuses: []corev1.ContainerStatus{{State: ended}}}},
		"an old claim whose pod may be starting": {age: older, node: "a", status: starts, keeps: true},
		"a claim of the same second":             {node: "a", status: starts, keeps: true},
		"a pod that runs":                        {age: younger, node: "a", status: corev1.PodStatus{Phase: corev1.PodRunning}, keeps: true},
		"an init container that has ended":       {age: younger, node: "a", status: initContainer(corev1.ContainerStatus{State: ended}), keeps: true},
		"an init container that has crashed":     {age: younger, node: "a", status: initContainer(corev1.ContainerStatus{State: waits, LastTerminationState: ended}), keeps: true},
		"an init container that was restarted":   {age: younger, node: "a", status: initContainer(corev1.ContainerStatus{State: waits, RestartCount: 1}), keeps: true},
		"a volume that is released":              {age: younger, change: func(v *corev1.PersistentVolume) { v.Status.Phase = corev1.VolumeReleased }, keeps: true},
		"a claimRef with an old UID":             {age: younger, change: func(v *corev1.PersistentVolume) { v.Spec.ClaimRef.Namespace = "lab" }, keeps: true},
		"a claimRef that the cache cannot find":  {age: younger, node: "a", change: func(v *corev1.PersistentVolume) { v.Spec.ClaimRef.Name = "new" }, keeps: true},
	} {
		t.Run(name, func(t *testing.T) {
			volume, owner, other := fixtures.CSIVolume("pv-1", "csi.example.com", "h-1"), fixtures.Claim("shop", "data", "pv-1"), fixtures.Claim("lab", "data", "pv-1")
			volume.Spec.ClaimRef, volume.Status.Phase = &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: "old"}, corev1.VolumeBound
			owner.CreationTimestamp = metav1.Unix(1e9, 0)
			other.CreationTimestamp = metav1.NewTime(owner.CreationTimestamp.Add(c.age))
			if c.change != nil {
				c.change(volume)
			}
			p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "lab", Name: "db-0"}, Status: c.status, Spec: corev1.PodSpec{NodeName: c.node,
				Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}}}
			trim.ForCache(p)
			cache := fakeapi.New(t, volume, owner, other, p)

			if _, err := storage.VolumeOf(t.Context(), cache, "lab", "data"); (err == nil) != c.keeps || err != nil && !storage.HasNoVolume(err) {
				t.Errorf("its volume: %v", err)
			}
			index, err := storage.ReadClaimIndex(t.Context(), cache, nil, "pv-1")
			if err != nil || slices.Contains(index.ClaimsOn("pv-1"), "lab/data") != c.keeps {
				t.Errorf("the claims of the volume are %v (%v)", index.ClaimsOn("pv-1"), err)
			}
		})
	}
}
