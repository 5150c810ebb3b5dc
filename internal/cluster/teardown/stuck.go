// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package teardown finds the pods and volumes that a kubelet should have got rid of by now.
package teardown

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// Stuck is a pod or a volume that its kubelet should have got rid of by now.
type Stuck struct {
	// Key identifies it, and What describes it in a sentence.
	Key, What string
	Host      string
	// Due is when it should have been gone, by the API server's clock.
	Due time.Time
	// Grace is the time that a kubelet gets for it.
	Grace time.Duration
	// Drivers are the CSI drivers of its volumes.
	Drivers []string
}

// EndingPod reports whether a kubelet has to end the pod, and returns what it is once it has outlasted its grace period. A pod
// that only finalizers keep does not count: its kubelet has ended it, and has set the grace period to zero.
func EndingPod(ctx context.Context, c client.Reader, p *corev1.Pod) (Stuck, bool) {
	grace := time.Duration(ptr.Deref(p.DeletionGracePeriodSeconds, 0)) * time.Second
	if p.DeletionTimestamp == nil || grace == 0 {
		return Stuck{}, false
	}
	return Stuck{Key: string(p.UID), What: fmt.Sprintf("pod %s/%s has outlasted its grace period", p.Namespace, p.Name), Host: p.Spec.NodeName,
		Due: p.DeletionTimestamp.Time, Grace: grace, Drivers: storage.DriversOf(ctx, c, p)}, true
}

// StuckPod reports whether a pod has outlasted its grace period, counted from its deletion.
func StuckPod(ctx context.Context, c client.Reader, p *corev1.Pod, now time.Time) (Stuck, bool) {
	s, ending := EndingPod(ctx, c, p)
	return s, ending && now.After(s.Due)
}

// StuckVolume reports whether a pod on another host waits for a volume that no pod on the attachment's host uses any more.
// Kubernetes does not begin to detach a volume that a kubelet has not unmounted.
func StuckVolume(ctx context.Context, c client.Reader, a *storagev1.VolumeAttachment) (Stuck, bool) {
	var pv corev1.PersistentVolume
	var users corev1.PodList
	if a.DeletionTimestamp != nil || c.Get(ctx, client.ObjectKey{Name: ptr.Deref(a.Spec.Source.PersistentVolumeName, "")}, &pv, client.UnsafeDisableDeepCopy) != nil ||
		c.List(ctx, &users, client.MatchingFields{indexed.PodClaim: storage.ClaimedBy(&pv)}, client.UnsafeDisableDeepCopy) != nil {
		return Stuck{}, false
	}
	var waiting *corev1.Pod
	for i := range users.Items {
		switch p := &users.Items[i]; {
		case p.Spec.NodeName == a.Spec.NodeName:
			return Stuck{}, false
		case p.Spec.NodeName != "" && p.Status.Phase == corev1.PodPending && (waiting == nil || createdBefore(p, waiting)):
			waiting = p
		}
	}
	if waiting == nil {
		return Stuck{}, false
	}
	return Stuck{Key: string(a.UID + "/" + waiting.UID), What: fmt.Sprintf("volume %s is not unmounted, and pod %s/%s waits for it", pv.Name, waiting.Namespace, waiting.Name),
		Host: a.Spec.NodeName, Due: waiting.CreationTimestamp.Time, Drivers: []string{a.Spec.Attacher}}, true
}

// createdBefore orders pods. A cache lists them in any order, and another waiting pod would begin the volume's time anew.
func createdBefore(a, b *corev1.Pod) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID)) < 0
}
