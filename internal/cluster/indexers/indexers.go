// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package indexers computes and registers the indexes of the manager's cache, which the package indexed names.
package indexers

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// Index is one index of the manager's cache.
type Index struct {
	Object client.Object
	Name   string
	Values client.IndexerFunc
}

// All returns the indexes that this package and its users need.
func All() []Index {
	pod := func(of func(*corev1.Pod) []string) client.IndexerFunc {
		return func(o client.Object) []string { return of(o.(*corev1.Pod)) }
	}
	volume := func(of func(*corev1.PersistentVolume) []string) client.IndexerFunc {
		return func(o client.Object) []string { return of(o.(*corev1.PersistentVolume)) }
	}
	replicaSet := &metav1.PartialObjectMetadata{} // metadata only, because there are many and nothing else is read
	replicaSet.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	return []Index{
		{&corev1.Pod{}, indexed.PodNode, pod(func(p *corev1.Pod) []string { return nonEmpty(p.Spec.NodeName) })},
		{&corev1.Pod{}, indexed.PodGated, pod(func(p *corev1.Pod) []string { return nonEmpty(map[bool]string{true: "true"}[placement.Gated(p)]) })},
		{&corev1.Pod{}, indexed.PodConstrained, pod(constrained)},
		{&corev1.Pod{}, indexed.PodPin, pod(func(p *corev1.Pod) []string { return nonEmpty(p.Annotations[v1alpha1.AnnotationPinnedBy]) })},
		{&corev1.Pod{}, indexed.PodIP, pod(podfacts.IPs)},
		{&corev1.Pod{}, indexed.PodClaim, pod(podfacts.ClaimKeysOf)},
		{&corev1.Pod{}, indexed.PodOwner, workloads.ControllerUID},
		{&corev1.Pod{}, indexed.PodApp, pod(func(p *corev1.Pod) []string { return nonEmpty(p.Labels[v1alpha1.LabelApp]) })},
		{&v1alpha1.GuardedStatefulApp{}, indexed.AppHost, func(o client.Object) []string { return guardedapp.HostsOf(o.(*v1alpha1.GuardedStatefulApp)) }},
		{&v1alpha1.GuardedStatefulApp{}, indexed.AppWorkload, func(o client.Object) []string {
			return []string{workloads.KeyOf(o.(*v1alpha1.GuardedStatefulApp).Spec.WorkloadRef)}
		}},
		{replicaSet, indexed.ReplicaSetOwner, workloads.ControllerUID},
		{&corev1.PersistentVolumeClaim{}, indexed.ClaimVolume, func(o client.Object) []string { return nonEmpty(o.(*corev1.PersistentVolumeClaim).Spec.VolumeName) }},
		{&corev1.PersistentVolumeClaim{}, indexed.ClaimStem, func(o client.Object) []string { return []string{admission.Stem(o.GetName())} }},
		{&corev1.PersistentVolume{}, indexed.VolumeStorage, volume(func(pv *corev1.PersistentVolume) []string { return nonEmpty(storage.VolumeKey(pv)) })},
		{&corev1.PersistentVolume{}, indexed.VolumeClaim, volume(func(pv *corev1.PersistentVolume) []string { return nonEmpty(storage.ClaimedBy(pv)) })},
		{&corev1.PersistentVolume{}, indexed.VolumeDriver, volume(guardedDriver)},
		{&corev1.PersistentVolume{}, indexed.VolumeHost, volume(storage.HostValuesOf)},
		{&storagev1.VolumeAttachment{}, indexed.AttachmentNode, func(o client.Object) []string { return nonEmpty(o.(*storagev1.VolumeAttachment).Spec.NodeName) }},
		{&storagev1.VolumeAttachment{}, indexed.AttachmentVolume, func(o client.Object) []string {
			if name := o.(*storagev1.VolumeAttachment).Spec.Source.PersistentVolumeName; name != nil {
				return nonEmpty(*name)
			}
			return nil
		}},
	}
}

// Register registers the indexes of [All], and those of other packages.
func Register(ctx context.Context, index client.FieldIndexer, more ...Index) error {
	for _, i := range append(All(), more...) {
		if err := index.IndexField(ctx, i.Object, i.Name, i.Values); err != nil {
			return fmt.Errorf("index %T by %s: %w", i.Object, i.Name, err)
		}
	}
	return nil
}

func constrained(p *corev1.Pod) []string {
	none := placement.Constraints{}
	if !placement.Replaceable(p) || placement.RecordedConstraints(p) == none && placement.UnrecordedConstraints(p, &corev1.PodSpec{}) == none {
		return nil
	}
	return []string{"true"}
}

func guardedDriver(pv *corev1.PersistentVolume) []string {
	if pv.Labels[v1alpha1.LabelGuardedVolume] == "" {
		return nil
	}
	return nonEmpty(storage.IDOf(pv).Driver)
}

func nonEmpty(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}
