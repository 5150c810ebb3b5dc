// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package trim removes from objects what the manager's cache need not keep. A trimmed object may be patched, but not updated.
package trim

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// ForCache removes from an object, before it is cached, all that no controller reads. Most objects of a large
// cluster are not guarded. A trimmed object may be patched, but not updated. Labels and annotations of patched objects
// are kept complete, because a merge patch that removes the last known one would remove all. Large objects lose more.
// Trimming an object again does not change it.
func ForCache(o client.Object) {
	var kept map[string]string
	switch o := o.(type) {
	case *v1alpha1.GuardedStatefulApp:
		App(o)
		// The field managers of its spec tell its source.
		if slices.ContainsFunc(o.ManagedFields, ofStatus) {
			o.ManagedFields = slices.DeleteFunc(slices.Clone(o.ManagedFields), ofStatus)
		}
		return
	case *policyv1.PodDisruptionBudget, *appsv1.Deployment, *appsv1.StatefulSet:
		kept = withAnnotations(managedby.SourceOf(o).Annotations(), o, v1alpha1.AnnotationOptOut)
	}
	o.SetManagedFields(nil)
	switch o := o.(type) {
	case *corev1.Pod:
		placement.RememberWrites(&o.ObjectMeta, &o.Spec)
		trimPod(&o.Spec)
		trimContainerStatuses(&o.Status)
	case *corev1.Node:
		o.Status.Images, o.Status.VolumesAttached, o.Status.Capacity, o.Status.Allocatable = nil, nil, nil, nil
	case *metav1.PartialObjectMetadata:
		o.Labels, o.Annotations = nil, nil
	case *corev1.Service:
		o.Labels, o.Annotations = nil, nil
		o.Spec, o.Status = corev1.ServiceSpec{Selector: o.Spec.Selector, ClusterIP: o.Spec.ClusterIP, Ports: o.Spec.Ports}, corev1.ServiceStatus{}
	case *policyv1.PodDisruptionBudget:
		o.Labels, o.Annotations = nil, kept
		o.Status = policyv1.PodDisruptionBudgetStatus{ObservedGeneration: o.Status.ObservedGeneration, DesiredHealthy: o.Status.DesiredHealthy, ExpectedPods: o.Status.ExpectedPods}
	case *appsv1.Deployment:
		o.Labels, o.Annotations, o.Status = nil, kept, appsv1.DeploymentStatus{}
		placement.RememberWrites(&o.Spec.Template.ObjectMeta, &o.Spec.Template.Spec)
		trimPodSpec(&o.Spec.Template.Spec)
	case *appsv1.StatefulSet:
		o.Labels, o.Annotations, o.Status = nil, kept, appsv1.StatefulSetStatus{}
		placement.RememberWrites(&o.Spec.Template.ObjectMeta, &o.Spec.Template.Spec)
		trimPodSpec(&o.Spec.Template.Spec)
	}
	IfLarge(o)
}

func ofStatus(e metav1.ManagedFieldsEntry) bool { return e.Subresource != "" }

// trimContainerStatuses drops what the kubelet repeats of the spec, and the runtime's identifiers.
func trimContainerStatuses(pod *corev1.PodStatus) {
	pod.Resources, pod.AllocatedResources = nil, nil
	for _, list := range [][]corev1.ContainerStatus{pod.InitContainerStatuses, pod.ContainerStatuses} {
		for i := range list {
			c := &list[i]
			c.Resources, c.AllocatedResources, c.VolumeMounts = nil, nil, nil
			c.Image, c.ImageID, c.ContainerID = "", "", ""
		}
	}
}

// trimPod drops what the programs are started with, once [placement.RememberWrites] has read it. It must not depend on whether the
// pod is guarded, because an app in mode Observe has to see what it would in mode Enforce.
func trimPod(pod *corev1.PodSpec) {
	isUnread := func(v corev1.EnvVar) bool { return v.Name != podfacts.IstioProbes }
	for _, list := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range list {
			c := &list[i]
			c.Command = nil
			c.Args = nil
			c.EnvFrom = nil
			c.Env = append([]corev1.EnvVar(nil), slices.DeleteFunc(c.Env, isUnread)...)
		}
	}
}

// withAnnotations adds to kept those annotations of an object that it has of these keys. It cuts large ones.
func withAnnotations(kept map[string]string, o client.Object, keys ...string) map[string]string {
	result := metav1.ObjectMeta{Annotations: kept}
	for _, key := range keys {
		if value, has := o.GetAnnotations()[key]; has {
			metav1.SetMetaDataAnnotation(&result, key, strings.Clone(value[:min(len(value), largePart)]))
		}
	}
	return result.Annotations
}

// trimPodSpec keeps the volumes that have a claim or that other hosts may reach, and the parts of containers that controllers read. Lists are copied,
// because a decoder leaves spare capacity in them.
func trimPodSpec(pod *corev1.PodSpec) {
	pod.Volumes = slices.Clip(slices.Clone(slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim == nil && v.Ephemeral == nil && !podfacts.SharedInline(v)
	})))
	for _, list := range []*[]corev1.Container{&pod.InitContainers, &pod.Containers} {
		left := make([]corev1.Container, len(*list))
		for i, c := range *list {
			left[i] = corev1.Container{Name: c.Name, Ports: c.Ports, ReadinessProbe: c.ReadinessProbe, Lifecycle: c.Lifecycle, RestartPolicy: c.RestartPolicy}
		}
		*list = left
	}
}
