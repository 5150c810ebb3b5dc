// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package trim

import (
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Holdfast refuses no object of Kubernetes' own kinds for its size, although a tenant can fill each with 1.5 MiB. Of a large one it
// keeps what decides about guarding, holding and releasing, and gives up what serves only advice and forecasts.
// See docs/reference/sizes.md.

const (
	// largeObject is the size from which an object is shrunk, in bytes of protobuf. A usual pod has a tenth of that.
	largeObject = 64 << 10
	// largePart is the size from which a probe or an annotation of such an object is left out.
	largePart = 2 << 10
	// maxKept is how many annotations or ports of a Service such an object keeps.
	maxKept = 64
	// MaxOwners is how many owner references of an object count.
	MaxOwners = 16
	// cachedRest stands for the annotations that were left out. Without it, a merge patch that removes the last known one would
	// remove all.
	cachedRest = "cached without some annotations"
)

// IfLarge shrinks an object of a kind that tenants write.
func IfLarge(o client.Object) {
	if sized, is := o.(interface{ Size() int }); !is || sized.Size() <= largeObject {
		return
	}
	switch o := o.(type) {
	case *corev1.Pod:
		o.Annotations, o.OwnerReferences = fewAnnotations(o.Annotations), FewOwners(o.OwnerReferences)
		shrinkPodSpec(&o.Spec)
		return // its finalizers are written back
	case *appsv1.StatefulSet:
		o.Spec.Selector = unlessLarge(o.Spec.Selector, nil)
		shrinkTemplate(&o.Spec.Template)
		for i, t := range o.Spec.VolumeClaimTemplates {
			o.Spec.VolumeClaimTemplates[i] = corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: t.Name}}
		}
	case *appsv1.Deployment:
		o.Spec.Selector = unlessLarge(o.Spec.Selector, nil)
		shrinkTemplate(&o.Spec.Template)
	case *policyv1.PodDisruptionBudget:
		o.Spec.Selector = unlessLarge(o.Spec.Selector, &metav1.LabelSelector{}) // it may cover any pod
	case *corev1.Service:
		o.Spec.Selector, o.Spec.Ports = labelsUnlessLarge(o.Spec.Selector), slices.Clone(o.Spec.Ports[:min(len(o.Spec.Ports), maxKept)])
	case *corev1.PersistentVolumeClaim:
		o.Labels, o.Annotations, o.Status = nil, nil, corev1.PersistentVolumeClaimStatus{Phase: o.Status.Phase}
		o.Spec = corev1.PersistentVolumeClaimSpec{VolumeName: foreign.ObjectName(o.Spec.VolumeName), VolumeMode: o.Spec.VolumeMode,
			AccessModes: slices.Clone(slices.Compact(slices.Sorted(slices.Values(o.Spec.AccessModes))))}
	case *metav1.PartialObjectMetadata:
	default:
		return
	}
	o.SetFinalizers(nil)
	o.SetOwnerReferences(FewOwners(o.GetOwnerReferences()))
}

// IsShrunk reports whether the cache has only a part of a pod, without its security settings and some rules for the scheduler.
func IsShrunk(p *corev1.Pod) bool { return metav1.HasAnnotation(p.ObjectMeta, cachedRest) }

func unlessLarge(s, instead *metav1.LabelSelector) *metav1.LabelSelector {
	if isLargeSelector(s) {
		return instead
	}
	return s
}

func labelsUnlessLarge(labels map[string]string) map[string]string {
	if admission.JSONSize(labels) > admission.MaxPodSelector {
		return nil
	}
	return labels
}

// fewAnnotations returns short annotations, and Holdfast's own first.
func fewAnnotations(all map[string]string) map[string]string {
	few, keys := map[string]string{cachedRest: ""}, slices.Sorted(maps.Keys(all))
	maps.Copy(few, onlyWrites(all))
	for _, prefix := range []string{v1alpha1.GroupVersion.Group + "/", ""} {
		for _, key := range keys {
			if strings.HasPrefix(key, prefix) && len(all[key]) <= largePart && len(few) <= maxKept {
				few[key] = all[key]
			}
		}
	}
	return few
}

// onlyWrites returns the annotation that tells a copy, which has a limit of its own.
func onlyWrites(all map[string]string) map[string]string {
	if writes, has := all[placement.CachedWrites]; has {
		return map[string]string{placement.CachedWrites: writes}
	}
	return nil
}

// FewOwners returns the first [MaxOwners] references and that of the controller. It cuts names that no object can have.
func FewOwners(all []metav1.OwnerReference) (few []metav1.OwnerReference) {
	for i, ref := range all {
		if i < MaxOwners || ref.Controller != nil && *ref.Controller {
			ref.APIVersion, ref.Kind, ref.Name, ref.UID = foreign.ObjectName(ref.APIVersion), foreign.ObjectName(ref.Kind), foreign.ObjectName(ref.Name), types.UID(foreign.ObjectName(string(ref.UID)))
			few = append(few, ref)
		}
	}
	return few
}

// shrinkTemplate also gives up large rules for scheduling.
func shrinkTemplate(t *corev1.PodTemplateSpec) {
	t.ObjectMeta = metav1.ObjectMeta{Labels: labelsUnlessLarge(t.Labels), Annotations: onlyWrites(t.Annotations)}
	shrinkPodSpec(&t.Spec)
	if t.Spec.Affinity.Size() > largePart {
		t.Spec.Affinity = nil
	}
	t.Spec.SchedulingGates, t.Spec.ReadinessGates, t.Spec.NodeSelector = nil, nil, labelsUnlessLarge(t.Spec.NodeSelector)
	ofAll := slices.DeleteFunc(t.Spec.Tolerations, func(t corev1.Toleration) bool { return t.Key != "" })
	t.Spec.Tolerations = slices.Clone(ofAll[:min(len(ofAll), 1)])
}

// shrinkPodSpec keeps whole what a patch may write back: the scheduling gates and the required node affinity.
func shrinkPodSpec(pod *corev1.PodSpec) {
	pod.HostAliases, pod.DNSConfig, pod.SecurityContext, pod.ImagePullSecrets, pod.TopologySpreadConstraints = nil, nil, nil, nil, nil
	if a := pod.Affinity; a != nil {
		a.PodAntiAffinity = nil
		if a.PodAffinity.Size() > largePart {
			a.PodAffinity = nil
		}
		if a.NodeAffinity != nil {
			a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution = nil
		}
	}
	var volumes []corev1.Volume
	kept := map[string]bool{}
	for _, v := range pod.Volumes {
		left := corev1.Volume{Name: v.Name} // without a source, it counts as one that other hosts may reach
		switch {
		case v.PersistentVolumeClaim != nil:
			left.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: foreign.ObjectName(v.PersistentVolumeClaim.ClaimName), ReadOnly: v.PersistentVolumeClaim.ReadOnly}
		case v.Ephemeral != nil:
			left.Ephemeral = &corev1.EphemeralVolumeSource{}
		case !podfacts.SharedInline(v):
			continue
		}
		volumes, kept[v.Name] = append(volumes, left), true
	}
	pod.Volumes = volumes
	for _, list := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range list {
			list[i] = smallContainer(&list[i], kept)
		}
	}
	for i := range pod.EphemeralContainers {
		c := &pod.EphemeralContainers[i].EphemeralContainerCommon
		*c = corev1.EphemeralContainerCommon(smallContainer((*corev1.Container)(c), kept))
	}
}

func smallContainer(c *corev1.Container, volumes map[string]bool) corev1.Container {
	small := corev1.Container{Name: c.Name, Ports: c.Ports, Resources: c.Resources, RestartPolicy: c.RestartPolicy,
		ReadinessProbe: smallProbe(c.ReadinessProbe), LivenessProbe: smallProbe(c.LivenessProbe), StartupProbe: smallProbe(c.StartupProbe)}
	if c.Lifecycle != nil && c.Lifecycle.PreStop != nil {
		small.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{}}
	}
	for _, d := range c.VolumeDevices {
		small.VolumeDevices = append(small.VolumeDevices, corev1.VolumeDevice{Name: d.Name})
	}
	for _, m := range c.VolumeMounts {
		if volumes[m.Name] {
			small.VolumeMounts = append(small.VolumeMounts, corev1.VolumeMount{Name: m.Name, ReadOnly: m.ReadOnly})
		}
	}
	return small
}

// smallProbe replaces a large probe by one from which none can be derived.
func smallProbe(p *corev1.Probe) *corev1.Probe {
	if p != nil && p.Size() > largePart {
		return &corev1.Probe{}
	}
	return p
}
