// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

const (
	// reasonHostDown is the reason of the conditions that markNotReady sets.
	reasonHostDown = "HoldfastHostDown"
	// podsAtOnce is how many pods of a host are patched at the same time.
	podsAtOnce = 16
)

// markNotReady marks all pods of a host as not ready, and then its Node. The node lifecycle controller marks pods only
// when it changes the Node itself. So the Node is left to that controller if a pod that outlasts Holdfast's taint could not be
// marked. The pods get half of the time, so that one whose write hangs does not cost the others the Node's mark.
func (r *round) markNotReady(ctx context.Context, within time.Duration) error {
	forPods, done := context.WithTimeout(ctx, within/2)
	defer done()
	pods, err := r.reconciler.Hosts.AllPodsOn(forPods, r.state.Node.Name)
	if err != nil {
		return err
	}
	pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool {
		return !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status != corev1.ConditionFalse
		})
	})
	now := r.reconciler.Hosts.Clock.Now()
	message := "the node is proven to be down; see kubectl describe hi " + r.state.Journal.Name()
	failed := slices.Repeat([]error{context.DeadlineExceeded}, len(pods))
	workqueue.ParallelizeUntil(forPods, podsAtOnce, len(pods), func(i int) {
		// The UID keeps the patch from another pod of that name. A lock would fail, because these pods are being evicted.
		patch := fmt.Appendf(nil, `{"metadata":{"uid":%q},`+
			`"status":{"conditions":[{"type":"Ready","status":"False","reason":%q,"message":%q,"lastTransitionTime":%q}]}}`,
			pods[i].UID, reasonHostDown, message, now.UTC().Format(time.RFC3339))
		failed[i] = client.IgnoreNotFound(r.reconciler.Client.Status().Patch(forPods, pods[i].DeepCopy(), client.RawPatch(types.StrategicMergePatchType, patch)))
	})
	for i, err := range failed {
		if err != nil && podfacts.ToleratesFence(&pods[i]) {
			return err
		}
	}
	n := r.state.Node.DeepCopy()
	for i := range n.Status.Conditions {
		// The heartbeat's time stays: a new one would be the kubelet's sign of life, which refutes the proof.
		if c := &n.Status.Conditions[i]; c.Type == corev1.NodeReady {
			c.Status, c.Reason, c.Message, c.LastTransitionTime = corev1.ConditionUnknown, reasonHostDown, message, metav1.NewTime(now)
		}
	}
	// The lock keeps the patch from a Node whose kubelet has reported since it was read.
	if err := r.reconciler.Client.Status().Patch(ctx, n, client.StrategicMergeFrom(r.state.Node, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	r.state.Node = n
	return nil
}
