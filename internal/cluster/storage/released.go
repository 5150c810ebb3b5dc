// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
)

// IsAbandoned reports whether a volume's claim was deleted, and no host uses its storage any more. It then needs no guard,
// even if a new claim has the old one's name. Somebody has to clear its claimRef before that claim can have it.
func IsAbandoned(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) (bool, error) {
	if pv.Status.Phase != corev1.VolumeReleased {
		return false, nil
	}
	var aliases corev1.PersistentVolumeList
	if err := c.List(ctx, &aliases, client.MatchingFields{indexed.VolumeStorage: VolumeKey(pv)}, client.UnsafeDisableDeepCopy); err != nil {
		return false, err
	}
	for i := range aliases.Items {
		var attachments storagev1.VolumeAttachmentList
		err := c.List(ctx, &attachments, client.MatchingFields{indexed.AttachmentVolume: aliases.Items[i].Name}, client.UnsafeDisableDeepCopy)
		if err != nil || len(attachments.Items) > 0 || aliases.Items[i].Status.Phase != corev1.VolumeReleased {
			return false, err
		}
	}
	index, err := ReadClaimIndex(ctx, c, nil, pv.Name)
	if err != nil {
		return false, err
	}
	pods, err := PodsUsing(ctx, c, index.ClaimsOn(pv.Name))
	mayWrite := func(p *corev1.Pod) bool { return p.Spec.NodeName != "" && !placement.HasLeft(p) }
	return err == nil && !slices.ContainsFunc(pods, mayWrite), err
}
