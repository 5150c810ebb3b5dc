// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"sync"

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
	batch.WillList(ctx, pods, func() { // many hosts may fail at once
		for i := range pods.Items {
			trim.ForCache(&pods.Items[i])
		}
	}, client.MatchingFields{indexed.PodNode: host})
	if allLeases {
		batch.WillList(ctx, &coordinationv1.LeaseList{}, func() {}, client.InNamespace(corev1.NamespaceNodeLease), client.UnsafeDisableDeepCopy)
	}
	batch.WillListIncidents(ctx)
	batch.WillListShared(ctx, &storagev1.VolumeAttachmentList{}, liveread.OnHosts(r.lookedAt.has))
	batch.WillListShared(ctx, &v1alpha1.FencingProfileList{})
	batch.WillGetShared(ctx, types.NamespacedName{Name: v1alpha1.GuardConfigName}, &v1alpha1.GuardConfig{})
	return batch
}

// liveLooks counts the live looks at each host that are under way. Each begins before it asks for a shared list.
type liveLooks struct {
	mu     sync.Mutex
	byHost map[string]int
}

func (l *liveLooks) add(host string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byHost == nil {
		l.byHost = map[string]int{}
	}
	if l.byHost[host] += n; l.byHost[host] == 0 {
		delete(l.byHost, host)
	}
}

func (l *liveLooks) has(host string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byHost[host] > 0
}
