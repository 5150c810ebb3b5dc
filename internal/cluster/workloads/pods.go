// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"context"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// LacksTemplateFor reports whether only an operator, or whoever else creates the pods, knows of the next pod on a claim. w may be nil.
func (w *Workload) LacksTemplateFor(claim string) bool {
	if w == nil || w.Kind != KindPods {
		return false
	}
	for _, part := range w.parts {
		for _, e := range part.ClaimEntries("") {
			if e.Covers(claim) {
				return false
			}
		}
	}
	return true
}

// NextPods returns a pod for each template from which the workload wants one on a claim. w may be nil.
func (w *Workload) NextPods(namespace, claim string) (pods []*corev1.Pod) {
	if w == nil || w.Terminating || w.Replicas == 0 {
		return nil
	}
	if w.Kind == KindPods {
		for _, part := range w.parts {
			pods = append(pods, part.NextPods(namespace, claim)...)
		}
		return pods
	}
	p := &corev1.Pod{Spec: w.Template.Spec, ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Labels: w.Template.Labels, Annotations: w.Template.Annotations,
		OwnerReferences: []metav1.OwnerReference{{Kind: w.Kind, Name: w.Name, Controller: new(true)}}}}
	for _, template := range w.ClaimTemplates {
		if pod, fits := strings.CutPrefix(claim, template+"-"); fits && w.HasOrdinal(pod) {
			source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}
			p.Spec.Volumes = append(slices.Clip(p.Spec.Volumes), corev1.Volume{Name: template, VolumeSource: source})
		}
	}
	if !slices.Contains(podfacts.ClaimsOf(p), claim) {
		return nil
	}
	return []*corev1.Pod{p}
}

// HasOrdinal reports whether the StatefulSet's current ordinals include the pod.
func (w *Workload) HasOrdinal(pod string) bool {
	ordinal, ok := strings.CutPrefix(pod, w.Name+"-")
	n, err := strconv.Atoi(ordinal)
	return ok && err == nil && n >= w.FirstOrdinal && n < w.FirstOrdinal+w.Replicas
}

// ControllerUID returns the UID of the controller of an object, if it has one.
func ControllerUID(o client.Object) []string {
	if owner := metav1.GetControllerOfNoCopy(o); owner != nil {
		return []string{string(owner.UID)}
	}
	return nil
}

// CreatesBy reports whether the object with this UID creates pods of the workload.
func (w *Workload) CreatesBy(owner types.UID) bool {
	return w.uid == owner || w.replicaSets[owner] || slices.ContainsFunc(w.parts, func(part *Workload) bool { return part.CreatesBy(owner) })
}

// AbovePods returns the StatefulSets and Deployments that may own these pods. The name of a ReplicaSet says nothing
// certain about its Deployment.
func AbovePods(ctx context.Context, c client.Reader, namespace string, pods []corev1.Pod) ([]client.Object, error) {
	all, err := workloadsIn(ctx, c, namespace)
	above := map[string]bool{}
	for i := range pods {
		for _, uid := range ControllerUID(&pods[i]) {
			above[uid] = true
		}
	}
	sets := replicaSetList()
	if err == nil {
		err = c.List(ctx, sets, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
	}
	for i := range sets.Items {
		if above[string(sets.Items[i].UID)] {
			for _, uid := range ControllerUID(&sets.Items[i]) {
				above[uid] = true
			}
		}
	}
	return slices.DeleteFunc(all, func(o client.Object) bool { return !above[string(o.GetUID())] }), err
}

// PodQueries returns the queries that find the pods which may be the workload's own.
func (w *Workload) PodQueries() []client.ListOption {
	if w.selects != nil || w.owners != nil {
		return []client.ListOption{client.MatchingLabelsSelector{Selector: labels.Everything()}}
	}
	out := []client.ListOption{client.MatchingFields{indexed.PodOwner: string(w.uid)}}
	for uid := range w.replicaSets {
		out = append(out, client.MatchingFields{indexed.PodOwner: string(uid)})
	}
	return out
}
