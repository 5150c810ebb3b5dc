// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// manyClaims returns claims, each bound to a volume of its own.
func manyClaims(n int) []client.Object {
	var out []client.Object
	for i := range n {
		claim, volume := fixtures.Claim(fmt.Sprintf("shop-%d", i/10), fmt.Sprintf("data-db-%d", i), fmt.Sprintf("pv-%d", i), corev1.ReadWriteOnce), fixtures.CSIVolume(fmt.Sprintf("pv-%d", i), "csi.example.com", fmt.Sprintf("h-%d", i))
		volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name}
		out = append(out, claim, volume)
	}
	return out
}

// countingClient counts the objects that it returns.
type countingClient struct {
	client.Client
	read int
}

func (c *countingClient) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	c.read++
	return c.Client.Get(ctx, key, o, opts...)
}

func (c *countingClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := c.Client.List(ctx, list, opts...)
	c.read += meta.LenList(list)
	return err
}

// TestReadClaimIndexReadsOnlyRelated checks the cost, because every reconcile of a host reads the index, and a large
// cluster has thousands of claims.
func TestReadClaimIndexReadsOnlyRelated(t *testing.T) {
	read := func(n int) int {
		c := &countingClient{Client: fakeapi.New(t, manyClaims(n)...)}
		claims, err := storage.ReadClaimIndex(t.Context(), c, []string{"shop-0/data-db-2"})
		if err != nil || !slices.Equal(claims.PersistentVolumes("shop-0/data-db-2"), []string{"pv-2"}) || claims.ManyHosts("shop-0/data-db-2") {
			t.Fatalf("read %+v: %v", claims, err)
		}
		return c.read
	}
	if few, all := read(10), read(500); all != few {
		t.Errorf("%d objects are read with 500 claims, and %d with 10", all, few)
	}
}

func TestClaimIndexSameVolume(t *testing.T) {
	of := func(volume *corev1.PersistentVolume, claim string) *corev1.PersistentVolume {
		volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: claim}
		return volume
	}
	volumes := []client.Object{
		of(fixtures.CSIVolume("a-released", "csi.example.com", "h-old"), "data"), of(fixtures.CSIVolume("b-bound", "csi.example.com", "h-new"), "data"), fixtures.CSIVolume("c-alias", "csi.example.com", "h-new"),
		of(fixtures.CSIVolume("d-reserved", "csi.example.com", "h-3"), "pending"), of(fixtures.CSIVolume("e-orphaned", "csi.example.com", "h-4"), "deleted"),
		of(fixtures.CSIVolume("z-released", "csi.example.com", "h-old"), "data"),
	}
	bound := []client.Object{fixtures.Claim("shop", "data", "b-bound"), fixtures.Claim("lab", "copy", "c-alias"), fixtures.Claim("lab", "old", "a-released"), fixtures.Claim("shop", "pending", ""), fixtures.Claim("shop", "unknown", "nowhere")}
	tests := []struct {
		claim         string
		volumes, same []string
	}{
		{"shop/data", []string{"b-bound", "c-alias"}, []string{"shop/data", "lab/copy"}},
		{"lab/copy", []string{"b-bound", "c-alias"}, []string{"lab/copy", "shop/data"}},
		{"lab/old", []string{"a-released", "z-released"}, []string{"lab/old"}},
		{"shop/pending", []string{"d-reserved"}, []string{"shop/pending"}},
		{"shop/deleted", []string{"e-orphaned"}, []string{"shop/deleted"}},
		{"shop/unknown", nil, []string{"shop/unknown"}},
	}
	c := fakeapi.New(t, slices.Concat(volumes, bound)...)
	for _, test := range tests {
		claims, err := storage.ReadClaimIndex(t.Context(), c, []string{test.claim})
		if err != nil {
			t.Fatal(err)
		}
		got := slices.Sorted(slices.Values(claims.PersistentVolumes(test.claim)))
		if same := claims.SameVolume(test.claim); !slices.Equal(got, test.volumes) || !slices.Equal(same, test.same) {
			t.Errorf("%s: volumes %v, claims %v, want %v and %v", test.claim, got, same, test.volumes, test.same)
		}
	}
}

func TestClaimIndexAccessModes(t *testing.T) {
	tests := []struct {
		name         string
		modes        []corev1.PersistentVolumeAccessMode
		many, onePod bool
	}{
		{"one host", []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, false, false},
		{"many hosts", []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany, corev1.ReadOnlyMany}, true, false},
		{"many hosts, or one", []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany, corev1.ReadWriteOnce}, false, false},
		{"one pod", []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}, false, true},
		{"no access modes", nil, false, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			claims, err := storage.ReadClaimIndex(t.Context(), fakeapi.New(t, fixtures.Claim("shop", "data", "", test.modes...)), []string{"shop/data"})
			if err != nil {
				t.Fatal(err)
			}
			if many, onePod := claims.ManyHosts("shop/data"), claims.OnePod("shop/data"); many != test.many || onePod != test.onePod {
				t.Errorf("many %v, one pod %v", many, onePod)
			}
			if claims.ManyHosts("shop/else") || claims.OnePod("shop/else") {
				t.Error("a claim that does not exist has access modes")
			}
		})
	}
}

func TestVolumesOfUnresolvedClaimHasNoDriver(t *testing.T) {
	bound := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv-1"}}
	pending := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "pending"}}
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"}, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{
		CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "h-1"}}}}
	got := storage.VolumesOf(t.Context(), fakeapi.New(t, bound, pending, pv), fixtures.PodWithClaims("data", "pending", "missing"))
	want := []evidence.Volume{{Claim: "data", Driver: "csi.example.com", Handle: "h-1", Name: "pv-1", OneHost: true}, {Claim: "pending", Unattached: true}, {Claim: "missing", Unattached: true}}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
