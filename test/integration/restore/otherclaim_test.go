// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// testOtherClaim binds a volume with the reclaim policy Delete to a new claim, by the remedy of the rule VolumeBinding. The volume
// must never be Released, or its provisioner would delete it.
func (s *site) testOtherClaim(t *testing.T) {
	const namespace = "renamed"
	merge := func(patch string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(patch)) }
	s.deploy(t, namespace, db)
	pv, named := s.awaitGuarded(t, namespace, db), metav1.ObjectMeta{Namespace: namespace, Name: db.name}
	volumes, err := client.NewWithWatch(s.api.Config, client.Options{})
	must(t, err)
	changes, err := volumes.Watch(t.Context(), &corev1.PersistentVolumeList{}, client.MatchingFields{metav1.ObjectNameField: pv.Name})
	must(t, err)
	defer changes.Stop()
	next := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "next"},
		Spec: corev1.PersistentVolumeClaimSpec{VolumeName: pv.Name, AccessModes: oneHost, Resources: corev1.VolumeResourceRequirements{Requests: size}}}
	s.create(t, next)
	rebind := func(ctx context.Context) error {
		return s.Client.Patch(ctx, pv, merge(`{"spec":{"claimRef":{"name":"next","uid":null,"resourceVersion":null}}}`))
	}
	refusal := fmt.Sprint(rebind(t.Context()))
	for _, words := range []string{"[VolumeBinding]", "Stop the pods", "spec.mode of their GuardedStatefulApp to Observe", "Keep the old claim"} {
		if !strings.Contains(refusal, words) {
			t.Fatalf("the refusal lacks %q: %s", words, refusal)
		}
	}

	must(t, s.Client.Patch(t.Context(), &appsv1.StatefulSet{ObjectMeta: named}, merge(`{"spec":{"replicas":0}}`)))
	eventually(t, func(ctx context.Context) error {
		if err := s.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "db-0"}, &corev1.Pod{}); !apierrors.IsNotFound(err) {
			return errors.Join(errors.New("the pod has not stopped"), err)
		}
		return nil
	})
	must(t, s.Client.Patch(t.Context(), &v1alpha1.GuardedStatefulApp{ObjectMeta: named}, merge(`{"spec":{"mode":"Observe"}}`)))
	eventually(t, rebind)
	eventually(t, func(ctx context.Context) error {
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(next), next); err != nil || next.Status.Phase == corev1.ClaimBound {
			return err
		}
		return errors.New("the new claim is not bound")
	})
	old := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: db.claim}}
	must(t, s.Client.Delete(t.Context(), old))
	eventually(t, func(ctx context.Context) error {
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(old), old); !apierrors.IsNotFound(err) {
			return errors.Join(errors.New("the old claim is still there"), err)
		}
		return nil
	})

	must(t, s.Client.Patch(t.Context(), pv, merge(`{"metadata":{"labels":{"moved":"true"}}}`)))
	for change := range changes.ResultChan() {
		seen := change.Object.(*corev1.PersistentVolume)
		if seen.Status.Phase == corev1.VolumeReleased || seen.Status.Phase == corev1.VolumeFailed {
			t.Fatalf("the volume was %s", seen.Status.Phase)
		}
		if seen.Labels["moved"] != "" {
			return
		}
	}
	t.Fatal("the watch of the volume has ended early")
}
