// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"reflect"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// IsWokenBy reports whether the change of an object causes a reconcile. after is nil for a deletion.
func (r *Reconciler) IsWokenBy(ctx context.Context, before, after client.Object) bool {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[reconcile.Request]())
	defer queue.ShutDown()
	deleted := event.DeleteEvent{Object: before}
	updated := event.UpdateEvent{ObjectOld: before, ObjectNew: after}
	for _, w := range r.watches() {
		switch {
		case reflect.TypeOf(w.kind) != reflect.TypeOf(before):
		case after == nil && w.when.Delete(deleted):
			w.wakes.Delete(ctx, deleted, queue)
		case after != nil && w.when.Update(updated):
			w.wakes.Update(ctx, updated, queue)
		}
	}
	return queue.Len() > 0
}
