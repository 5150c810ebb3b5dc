// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	corelisters "k8s.io/client-go/listers/core/v1"
	discoverylisters "k8s.io/client-go/listers/discovery/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"

	"github.com/holdfast-dev/holdfast/test/model/alone"
)

// view is the cluster as watches show it. Its lists come from memory, and cannot fail.
type view struct {
	nodes       corelisters.NodeLister
	pods        corelisters.PodLister
	slices      discoverylisters.EndpointSliceLister
	attachments storagelisters.VolumeAttachmentLister
}

func newView(ctx context.Context, factory informers.SharedInformerFactory) view {
	v := view{
		nodes: factory.Core().V1().Nodes().Lister(), pods: factory.Core().V1().Pods().Lister(),
		slices: factory.Discovery().V1().EndpointSlices().Lister(), attachments: factory.Storage().V1().VolumeAttachments().Lister(),
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return v
}

func (v view) node(name string) alone.Node {
	node, err := v.nodes.Get(name)
	if err != nil {
		return alone.NodeGone
	}
	for _, c := range node.Status.Conditions {
		switch {
		case c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue:
			return alone.NodeReady
		case c.Type == corev1.NodeReady && c.Status == corev1.ConditionFalse:
			return alone.NodeNotReady
		}
	}
	return alone.NodeUnknown
}

// outcome returns what has become of the workload of a first pod.
func (v view) outcome(w alone.Workload, first *corev1.Pod) alone.Outcome {
	o := alone.Outcome{Phase: alone.Gone, Traffic: v.getsTraffic(first), Replacement: alone.None,
		Attached: v.attached(volumeName(first.Namespace, w), first.Spec.NodeName)}
	for _, p := range v.podsOf(first.Namespace, w) {
		serves := v.getsTraffic(p)
		switch {
		case p.UID == first.UID:
			o.Phase, o.Terminating = alone.Phase(p.Status.Phase), p.DeletionTimestamp != nil
		case serves && p.Spec.NodeName == first.Spec.NodeName:
			o.Replacement = alone.OnSameNode
		case serves:
			o.Replacement = alone.OnOtherNode
		case o.Replacement == alone.None:
			o.Replacement = alone.Waiting
		}
	}
	return o
}

func (v view) podsOf(namespace string, w alone.Workload) []*corev1.Pod {
	pods, _ := v.pods.Pods(namespace).List(labels.SelectorFromSet(labels.Set{"app": w.String()}))
	return pods
}

// getsTraffic reports whether the pod has a ready endpoint.
func (v view) getsTraffic(p *corev1.Pod) bool {
	all, _ := v.slices.EndpointSlices(p.Namespace).List(labels.Everything())
	for _, slice := range all {
		for _, e := range slice.Endpoints {
			if e.TargetRef != nil && e.TargetRef.UID == p.UID && (e.Conditions.Ready == nil || *e.Conditions.Ready) {
				return true
			}
		}
	}
	return false
}

func (v view) attached(volume, node string) bool {
	all, _ := v.attachments.List(labels.Everything())
	return slices.ContainsFunc(all, func(a *storagev1.VolumeAttachment) bool {
		name := a.Spec.Source.PersistentVolumeName
		return a.Spec.NodeName == node && name != nil && *name == volume
	})
}
