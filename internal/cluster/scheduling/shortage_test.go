// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling_test

import (
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// TestShortage has the pods x and y of 2 GiB with a claim each on host a, and 4 GiB free on host b.
func TestShortage(t *testing.T) {
	claimless := func(owner string, priority int32) *corev1.Pod {
		p := podWithMemory("web", "a", "1Gi")
		p.OwnerReferences = []metav1.OwnerReference{{Kind: owner, Name: "web", Controller: new(true)}}
		p.Spec.Priority = &priority
		return p
	}
	oneSlot := &storagev1.CSINode{ObjectMeta: metav1.ObjectMeta{Name: "b"},
		Spec: storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{{Name: "disks", Allocatable: &storagev1.VolumeNodeResources{Count: new(int32(1))}}}}}
	for name, c := range map[string]struct {
		more  client.Object
		takes string
		short []types.UID
	}{
		"both fit":                           {readyNode("idle"), "2Gi", nil},
		"a pod without claims comes first":   {claimless("ReplicaSet", 0), "2Gi", []types.UID{"y"}},
		"unless its priority is lower":       {claimless("ReplicaSet", -1), "2Gi", nil},
		"that of a DaemonSet does not move":  {claimless("DaemonSet", 0), "2Gi", nil},
		"the slots for volumes are shared":   {oneSlot, "2Gi", []types.UID{"y"}},
		"the other host is full":             {podWithMemory("large", "b", "3Gi"), "2Gi", []types.UID{"x", "y"}},
		"even an empty host would not do it": {podWithMemory("large", "b", "3Gi"), "5Gi", nil},
	} {
		t.Run(name, func(t *testing.T) {
			objects := []client.Object{readyNode("a"), readyNode("b"), c.more}
			var pods []corev1.Pod
			for _, name := range []string{"y", "x"} {
				p := podWithMemory(name, "a", c.takes)
				p.UID = types.UID(name)
				p.OwnerReferences = []metav1.OwnerReference{{Kind: "Cluster", Name: name}}
				p.Spec.Volumes = fixtures.PodWithClaims(name).Spec.Volumes
				pods = append(pods, *p)
				disk := corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "disks", VolumeHandle: name}}
				objects = append(objects, p, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: disk}},
					&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: name}})
			}
			api := fakeapi.New(t, objects...)
			others := scheduling.OtherHosts{Cache: api, Live: api, CountsVolumes: true, HasIncident: func(string) bool { return false }}
			rest, err := others.ReadClaimless(t.Context(), "a")
			if err != nil {
				t.Fatal(err)
			}
			short, err := others.Shortage(t.Context(), pods, rest)
			if got := slices.Sorted(maps.Keys(short)); err != nil || !slices.Equal(got, c.short) {
				t.Errorf("these find no room: %v (%v), want %v", short, err, c.short)
			}
		})
	}
}
