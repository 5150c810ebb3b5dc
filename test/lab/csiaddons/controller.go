// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package csiaddons plays the controller of csi-addons and the sidecars of one CSI driver, as far as fencing needs them.
// docs/contributing/lab.md, "Ceph", says what is played.
package csiaddons

import (
	"context"
	"log/slog"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
)

var (
	group        = schema.GroupVersion{Group: "csiaddons.openshift.io", Version: "v1alpha1"}
	fences       = group.WithResource("networkfences")
	fenceClasses = group.WithResource("networkfenceclasses")
	addonsNodes  = group.WithResource("csiaddonsnodes")
	nodes        = schema.GroupVersionResource{Version: "v1", Resource: "nodes"}
)

// Controller answers NetworkFences, and keeps a CSIAddonsNode for each Node that is Ready.
type Controller struct {
	Client dynamic.Interface
	// Namespace is that of the CSIAddonsNodes, Driver the CSI driver's name, and Class its NetworkFenceClass.
	Namespace, Driver, Class string
	// Addresses has the IPv4 address from which each host reaches the storage.
	Addresses map[string]string
	// Block cuts a range of addresses off from the storage, or admits it again.
	Block func(ctx context.Context, cidr string, blocked bool) error
}

// Run works until ctx ends.
func (c Controller) Run(ctx context.Context) error {
	var both errgroup.Group
	both.Go(func() error {
		// As in csi-addons, only a new generation is answered, and a fence is never read back.
		return c.follow(ctx, fences, c.answer, func(old, now *unstructured.Unstructured) bool { return old.GetGeneration() != now.GetGeneration() })
	})
	both.Go(func() error {
		return c.follow(ctx, nodes, c.report, func(old, now *unstructured.Unstructured) bool { return ready(old) != ready(now) })
	})
	return both.Wait()
}

// follow calls reconcile with the name of each object that appears, goes or has changed, and again after an error.
func (c Controller) follow(ctx context.Context, kind schema.GroupVersionResource, reconcile func(context.Context, string) error,
	changed func(old, now *unstructured.Unstructured) bool,
) error {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())
	defer context.AfterFunc(ctx, queue.ShutDown)()
	add := func(object any) {
		if name, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object); err == nil {
			queue.Add(name)
		}
	}
	objects := c.Client.Resource(kind)
	informer := cache.NewSharedInformer(&cache.ListWatch{
		ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return objects.List(ctx, o) },
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) { return objects.Watch(ctx, o) },
	}, &unstructured.Unstructured{}, 0)
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: add, DeleteFunc: add, UpdateFunc: func(old, now any) {
		if changed(old.(*unstructured.Unstructured), now.(*unstructured.Unstructured)) { //nolint:forcetypeassert // of a dynamic client
			add(now)
		}
	}})
	if err != nil {
		return err
	}
	go informer.RunWithContext(ctx)
	for {
		name, ended := queue.Get()
		if ended {
			return nil
		}
		if err := reconcile(ctx, name); err != nil {
			slog.Error("will try again", "resource", kind.Resource, "name", name, "err", err)
			queue.AddRateLimited(name)
		} else {
			queue.Forget(name)
		}
		queue.Done(name)
	}
}
