// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package trim removes from objects what the manager's cache need not keep. A trimmed object may be patched, but not updated.
package trim

import (
	"slices"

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
	var source managedby.Source
	switch o := o.(type) {
	case *v1alpha1.GuardedStatefulApp:
		App(o)
		return // its field managers tell its source
	case *policyv1.PodDisruptionBudget, *appsv1.Deployment, *appsv1.StatefulSet:
		source = managedby.SourceOf(o)
	}
	o.SetManagedFields(nil)
	switch o := o.(type) {
	case *corev1.Pod:
		placement.RememberWrites(&o.ObjectMeta, &o.Spec)
		if o.Labels[v1alpha1.LabelApp] == "" && o.Labels[v1alpha1.LabelHold] == "" {
			trimUnguardedPod(o)
		}
	case *corev1.Node:
		o.Status.Images, o.Status.VolumesAttached, o.Status.Capacity, o.Status.Allocatable = nil, nil, nil, nil
	case *metav1.PartialObjectMetadata:
		o.Labels, o.Annotations = nil, nil
	case *corev1.Service:
		o.Labels, o.Annotations = nil, nil
		o.Spec, o.Status = corev1.ServiceSpec{Selector: o.Spec.Selector, ClusterIP: o.Spec.ClusterIP, Ports: o.Spec.Ports}, corev1.ServiceStatus{}
	case *policyv1.PodDisruptionBudget:
		o.Labels, o.Annotations = nil, source.Annotations()
		o.Status = policyv1.PodDisruptionBudgetStatus{ObservedGeneration: o.Status.ObservedGeneration, DesiredHealthy: o.Status.DesiredHealthy, ExpectedPods: o.Status.ExpectedPods}
	case *appsv1.Deployment:
		o.Labels, o.Annotations, o.Status = nil, source.Annotations(), appsv1.DeploymentStatus{}
		placement.RememberWrites(&o.Spec.Template.ObjectMeta, &o.Spec.Template.Spec)
		trimPodSpec(&o.Spec.Template.Spec)
	case *appsv1.StatefulSet:
		o.Labels, o.Annotations, o.Status = nil, source.Annotations(), appsv1.StatefulSetStatus{}
		placement.RememberWrites(&o.Spec.Template.ObjectMeta, &o.Spec.Template.Spec)
		trimPodSpec(&o.Spec.Template.Spec)
	}
	IfLarge(o)
}

// trimUnguardedPod keeps, of a pod that uses a claim but is not marked as guarded, what shows whether it is guarded and
// whether other pods must wait for it, and what a probe is derived from in mode Observe.
func trimUnguardedPod(p *corev1.Pod) {
	whole := p.Spec
	trimPodSpec(&p.Spec)
	kept := map[string]bool{}
	for _, v := range p.Spec.Volumes {
		kept[v.Name] = true
	}
	keptMounts := func(c *corev1.Container) (mounts []corev1.VolumeMount) {
		for _, m := range c.VolumeMounts {
			if kept[m.Name] {
				mounts = append(mounts, m)
			}
		}
		return mounts
	}
	for i := range whole.InitContainers {
		p.Spec.InitContainers[i].VolumeMounts = keptMounts(&whole.InitContainers[i])
	}
	for i, c := range whole.Containers {
		left := &p.Spec.Containers[i]
		left.LivenessProbe, left.StartupProbe, left.VolumeDevices = c.LivenessProbe, c.StartupProbe, c.VolumeDevices
		left.VolumeMounts = keptMounts(&c)
	}
	for _, list := range [][]corev1.ContainerStatus{p.Status.InitContainerStatuses, p.Status.ContainerStatuses, p.Status.EphemeralContainerStatuses} {
		for i, c := range list {
			list[i] = corev1.ContainerStatus{Name: c.Name, State: c.State, Ready: c.Ready, RestartCount: c.RestartCount}
			if c.LastTerminationState.Terminated != nil {
				list[i].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{}
			}
		}
	}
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
