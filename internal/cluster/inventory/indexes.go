// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory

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
)

// Names of the indexes of the manager's cache. With them, a reconcile of one host or app reads only the objects that
// concern it.
const (
	// IndexPodNode finds pods by spec.nodeName, also at the API server.
	IndexPodNode = "spec.nodeName"
	// IndexPodGated finds pods with Holdfast's scheduling gate, under "true".
	IndexPodGated = "gated"
	// IndexPodConstrained finds replaceable pods to which Holdfast may have added constraints, under "true".
	IndexPodConstrained = "constrained"
	// IndexPodPin finds pods by the leader that has pinned their endpoints.
	IndexPodPin = "pin"
	// IndexPodIP finds pods by each of their addresses.
	IndexPodIP = "status.podIP"
	// IndexPodClaim finds pods by each claim that they use, as "namespace/claim".
	IndexPodClaim = "claim"
	// IndexPodOwner finds pods by the UID of their controller.
	IndexPodOwner = "owner"
	// IndexPodApp finds pods by the app in their label.
	IndexPodApp = "app"
	// IndexAppHost finds GuardedStatefulApps by the hosts of the members in their status.
	IndexAppHost = "host"
	// IndexReplicaSetOwner finds ReplicaSets by the UID of their controller.
	IndexReplicaSetOwner = "owner"
	// IndexClaimVolume finds claims by the PersistentVolume that they are bound to.
	IndexClaimVolume = "spec.volumeName"
	// indexClaimStem finds claims by [admission.Stem].
	indexClaimStem = "stem"
	// IndexVolumeStorage finds PersistentVolumes by their storage: CSI driver and volume handle.
	IndexVolumeStorage = "storage"
	// IndexVolumeClaim finds PersistentVolumes by the claim in their claimRef, as "namespace/claim".
	IndexVolumeClaim = "spec.claimRef"
	// IndexVolumeDriver finds PersistentVolumes with the label of a guarded volume, by their CSI driver.
	IndexVolumeDriver = "driver"
	// IndexVolumeHost finds PersistentVolumes that were ever claimed by the values in their node affinity.
	IndexVolumeHost = "host"
	// IndexAttachmentNode and IndexAttachmentVolume find VolumeAttachments by their Node, and by their PersistentVolume.
	IndexAttachmentNode   = "spec.nodeName"
	IndexAttachmentVolume = "spec.source.persistentVolumeName"
)

// CacheIndex is one index of the manager's cache.
type CacheIndex struct {
	Object client.Object
	Name   string
	Values client.IndexerFunc
}

// Indexes returns the indexes that this package and its users need.
func Indexes() []CacheIndex {
	pod := func(of func(*corev1.Pod) []string) client.IndexerFunc {
		return func(o client.Object) []string { return of(o.(*corev1.Pod)) }
	}
	volume := func(of func(*corev1.PersistentVolume) []string) client.IndexerFunc {
		return func(o client.Object) []string { return of(o.(*corev1.PersistentVolume)) }
	}
	replicaSet := &metav1.PartialObjectMetadata{} // metadata only, because there are many and nothing else is read
	replicaSet.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	return []CacheIndex{
		{&corev1.Pod{}, IndexPodNode, pod(func(p *corev1.Pod) []string { return nonEmpty(p.Spec.NodeName) })},
		{&corev1.Pod{}, IndexPodGated, pod(func(p *corev1.Pod) []string { return nonEmpty(map[bool]string{true: "true"}[placement.Gated(p)]) })},
		{&corev1.Pod{}, IndexPodConstrained, pod(constrained)},
		{&corev1.Pod{}, IndexPodPin, pod(func(p *corev1.Pod) []string { return nonEmpty(p.Annotations[v1alpha1.AnnotationPinnedBy]) })},
		{&corev1.Pod{}, IndexPodIP, pod(PodIPs)},
		{&corev1.Pod{}, IndexPodClaim, pod(ClaimKeysOf)},
		{&corev1.Pod{}, IndexPodOwner, controllerUID},
		{&corev1.Pod{}, IndexPodApp, pod(func(p *corev1.Pod) []string { return nonEmpty(p.Labels[v1alpha1.LabelApp]) })},
		{&v1alpha1.GuardedStatefulApp{}, IndexAppHost, func(o client.Object) []string { return HostsOf(o.(*v1alpha1.GuardedStatefulApp)) }},
		{replicaSet, IndexReplicaSetOwner, controllerUID},
		{&corev1.PersistentVolumeClaim{}, IndexClaimVolume, func(o client.Object) []string { return nonEmpty(o.(*corev1.PersistentVolumeClaim).Spec.VolumeName) }},
		{&corev1.PersistentVolumeClaim{}, indexClaimStem, func(o client.Object) []string { return []string{admission.Stem(o.GetName())} }},
		{&corev1.PersistentVolume{}, IndexVolumeStorage, volume(func(pv *corev1.PersistentVolume) []string { return nonEmpty(VolumeKey(pv)) })},
		{&corev1.PersistentVolume{}, IndexVolumeClaim, volume(func(pv *corev1.PersistentVolume) []string { return nonEmpty(claimedBy(pv)) })},
		{&corev1.PersistentVolume{}, IndexVolumeDriver, volume(guardedDriver)},
		{&corev1.PersistentVolume{}, IndexVolumeHost, volume(hostsOf)},
		{&storagev1.VolumeAttachment{}, IndexAttachmentNode, func(o client.Object) []string { return nonEmpty(o.(*storagev1.VolumeAttachment).Spec.NodeName) }},
		{&storagev1.VolumeAttachment{}, IndexAttachmentVolume, func(o client.Object) []string {
			if name := o.(*storagev1.VolumeAttachment).Spec.Source.PersistentVolumeName; name != nil {
				return nonEmpty(*name)
			}
			return nil
		}},
	}
}

// RegisterIndexes registers all Indexes, and those of other packages.
func RegisterIndexes(ctx context.Context, index client.FieldIndexer, more ...CacheIndex) error {
	for _, i := range append(Indexes(), more...) {
		if err := index.IndexField(ctx, i.Object, i.Name, i.Values); err != nil {
			return fmt.Errorf("index %T by %s: %w", i.Object, i.Name, err)
		}
	}
	return nil
}

func controllerUID(o client.Object) []string {
	if owner := metav1.GetControllerOfNoCopy(o); owner != nil {
		return []string{string(owner.UID)}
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
	return nonEmpty(IDOf(pv).Driver)
}

func nonEmpty(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}
