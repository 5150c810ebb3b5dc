// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
)

// This file says which PersistentVolume a claim has. Anybody can name any volume in a claim, and a copied claim does.

var errNotBound = errors.New("not bound")

// VolumeOf returns the PersistentVolume bound to a claim. The caller must not change it, because it may be the cache's
// own. The reader must have [indexers.All].
func VolumeOf(ctx context.Context, c client.Reader, namespace, claim string) (*corev1.PersistentVolume, error) {
	var pvc corev1.PersistentVolumeClaim
	if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: claim}, &pvc, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("get claim %s/%s: %w", namespace, claim, err)
	}
	return VolumeOfClaim(ctx, c, c, &pvc)
}

// VolumeOfClaim is [VolumeOf] for a claim that has been read. It reads the volume from volumes, and all else from the cache.
func VolumeOfClaim(ctx context.Context, cache, volumes client.Reader, pvc *corev1.PersistentVolumeClaim) (*corev1.PersistentVolume, error) {
	if !admission.IsName(pvc.Spec.VolumeName) {
		return nil, fmt.Errorf("claim %s/%s is %w", pvc.Namespace, pvc.Name, errNotBound)
	}
	var pv corev1.PersistentVolume
	if err := volumes.Get(ctx, client.ObjectKey{Name: pvc.Spec.VolumeName}, &pv, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("get volume %s: %w", pvc.Spec.VolumeName, err)
	}
	if !IsAnothers(&pv, pvc) {
		return &pv, nil
	}
	switch mounted, err := mayHaveMounted(ctx, cache, pvc, pv.Spec.ClaimRef); {
	case err != nil:
		return nil, err
	case mounted:
		return &pv, nil
	default:
		return nil, fmt.Errorf("claim %s/%s is %w, because its volume is another claim's", pvc.Namespace, pvc.Name, errNotBound)
	}
}

// HasNoVolume reports whether an error of [VolumeOf] means that the claim is gone or has no volume. Asking again does not help.
func HasNoVolume(err error) bool { return apierrors.IsNotFound(err) || errors.Is(err, errNotBound) }

// IsAnothers reports whether a volume is bound to a claim of another namespace or name. The UIDs do not count, because a
// restored claim has a new one.
func IsAnothers(pv *corev1.PersistentVolume, pvc *corev1.PersistentVolumeClaim) bool {
	ref := pv.Spec.ClaimRef
	return pv.Status.Phase == corev1.VolumeBound && ref != nil && (ref.Namespace != pvc.Namespace || ref.Name != pvc.Name)
}

// mayHaveMounted reports whether a pod may still write through a claim whose volume is bound to another one now. A pod that starts on
// a silent node looks like the pod of a copied claim. But a copy is younger than its original.
func mayHaveMounted(ctx context.Context, c client.Reader, pvc *corev1.PersistentVolumeClaim, bound *corev1.ObjectReference) (bool, error) {
	var pods corev1.PodList
	if err := c.List(ctx, &pods, client.MatchingFields{indexed.PodClaim: pvc.Namespace + "/" + pvc.Name}, client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list pods on claim %s/%s: %w", pvc.Namespace, pvc.Name, err)
	}
	hasNode := false
	for i := range pods.Items {
		p := &pods.Items[i]
		if placement.Finished(p) {
			continue
		}
		if hasStarted(p) {
			return true, nil
		}
		hasNode = hasNode || p.Spec.NodeName != ""
	}
	if !hasNode {
		return false, nil
	}
	var owner corev1.PersistentVolumeClaim
	err := c.Get(ctx, client.ObjectKey{Namespace: bound.Namespace, Name: bound.Name}, &owner, client.UnsafeDisableDeepCopy)
	if err != nil {
		return true, client.IgnoreNotFound(err) // it may be too new for the cache
	}
	return !owner.CreationTimestamp.Before(&pvc.CreationTimestamp), nil // the same second is a doubt
}

// hasStarted reports whether a container of the pod has ever been started.
func hasStarted(p *corev1.Pod) bool {
	started := func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil || c.State.Terminated != nil || c.LastTerminationState.Terminated != nil || c.RestartCount > 0
	}
	return p.Status.Phase == corev1.PodRunning ||
		slices.ContainsFunc(slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses, p.Status.EphemeralContainerStatuses), started)
}
