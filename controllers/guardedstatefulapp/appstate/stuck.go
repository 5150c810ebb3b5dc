// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package appstate

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/teardown"
)

// CannotEnd reports whether a pod has outlasted its grace period by verdict.StuckAfter. A kubelet that returns begins the whole
// grace period anew, so it counts from the later of the deletion and that return.
func CannotEnd(ctx context.Context, from client.Reader, pod *corev1.Pod, now time.Time) (teardown.Stuck, bool) {
	stuck, is := teardown.StuckPod(ctx, from, pod, now)
	grace := time.Duration(ptr.Deref(pod.DeletionGracePeriodSeconds, 0)) * time.Second
	return stuck, is && overdue(stuck.Due, now) && overdue(readySince(ctx, from, stuck.Host).Add(grace), now)
}

// StaysMounted reports whether a pod has waited for verdict.StuckAfter for a volume that another host does not unmount. That time
// begins anew when the kubelet of that host returns.
func StaysMounted(ctx context.Context, from client.Reader, attachment *storagev1.VolumeAttachment, now time.Time) (teardown.Stuck, bool) {
	stuck, is := teardown.StuckVolume(ctx, from, attachment)
	return stuck, is && overdue(stuck.Due, now) && overdue(readySince(ctx, from, stuck.Host), now)
}

func overdue(due, now time.Time) bool { return now.Sub(due) > verdict.StuckAfter }

// readySince returns when a Node last became Ready, which every leader can read. It is zero if the Node is not Ready, or is gone.
func readySince(ctx context.Context, from client.Reader, host string) time.Time {
	var node corev1.Node
	if from.Get(ctx, client.ObjectKey{Name: host}, &node, client.UnsafeDisableDeepCopy) != nil {
		return time.Time{}
	}
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue {
			return c.LastTransitionTime.Time
		}
	}
	return time.Time{}
}
