// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// prefetch requests all that gather reads before the devices.
func (r *Reader) prefetch(ctx context.Context, host string, allLeases bool) client.Reader {
	batch, pods := r.sharedReads.Batch(r.Live), &corev1.PodList{}
	batch.WillGet(ctx, types.NamespacedName{Name: host}, &corev1.Node{})
	batch.WillGet(ctx, types.NamespacedName{Namespace: corev1.NamespaceNodeLease, Name: host}, &coordinationv1.Lease{})
	batch.WillListAndTrim(ctx, pods, func() { // many hosts may fail at once
		for i := range pods.Items {
			trim.ForCache(&pods.Items[i])
		}
	}, client.MatchingFields{indexed.PodNode: host})
	if allLeases {
		batch.WillList(ctx, &coordinationv1.LeaseList{}, client.InNamespace(corev1.NamespaceNodeLease))
	}
	batch.WillListIncidents(ctx)
	batch.WillList(ctx, &storagev1.VolumeAttachmentList{}, liveread.OnHosts{Hosts: &r.lookedAt})
	batch.WillList(ctx, &v1alpha1.FencingProfileList{})
	batch.WillGetShared(ctx, types.NamespacedName{Name: v1alpha1.GuardConfigName}, &v1alpha1.GuardConfig{})
	return batch
}
