// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package podroles tells from the Services that select a pod whether it has a role, such as that of the primary.
package podroles

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// Role is a part that only one pod of an app has at a time, such as that of the primary. It is a label that the pod
// gets while it runs, and by which a Service selects it. A pod that has lost the API cannot remove its own label.
type Role struct {
	// Label is "key=value". It is empty if the pod has no role.
	Label string
	// TakenBy names another pod that the Service selects too.
	TakenBy string
}

var (
	// sharedRoles are the values of labels that several pods have at the same time.
	sharedRoles = regexp.MustCompile(`(?i)replica|secondary|slave|standby|follower|reader|read-?only|^false$`)
	// soleRoles tell a role from other labels where no pod template is known.
	soleRoles = regexp.MustCompile(`(?i)(primary|master|leader|active)(=true)?$`)
	// controllerLabels are those that Kubernetes adds to the labels of a template.
	controllerLabels = []string{appsv1.DefaultDeploymentUniqueLabelKey, appsv1.ControllerRevisionHashLabelKey, appsv1.StatefulSetPodNameLabel, appsv1.PodIndexLabel,
		corev1.LabelTopologyZone, corev1.LabelTopologyRegion}
)

// Of returns the role of a pod. If it has several, one that is taken comes first.
func Of(ctx context.Context, c client.Reader, p *corev1.Pod) (role Role, err error) {
	services, err := ServicesOf(ctx, c, p)
	if err != nil || len(services) == 0 {
		return role, err
	}
	template, known := templateLabels(ctx, c, p)
	for _, s := range services {
		for _, key := range slices.Sorted(maps.Keys(s.Spec.Selector)) {
			value := s.Spec.Selector[key]
			label := key + "=" + value
			if known && template[key] == value || !known && !soleRoles.MatchString(label) || sharedRoles.MatchString(value) ||
				slices.Contains(controllerLabels, key) || strings.HasPrefix(key, v1alpha1.GroupVersion.Group+"/") {
				continue
			}
			role.Label = label
			if role.TakenBy, err = otherSelectedPod(ctx, c, s, p); role.TakenBy != "" || err != nil {
				return role, err
			}
		}
	}
	return role, nil
}

// ServicesOf returns the Services that select a pod, sorted by name. The caller must not change them.
func ServicesOf(ctx context.Context, c client.Reader, p *corev1.Pod) (out []*corev1.Service, err error) {
	var list corev1.ServiceList
	if err := c.List(ctx, &list, client.InNamespace(p.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the Services in %s: %w", p.Namespace, err)
	}
	for i := range list.Items {
		if s := &list.Items[i]; len(s.Spec.Selector) > 0 && labels.SelectorFromValidatedSet(s.Spec.Selector).Matches(labels.Set(p.Labels)) {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b *corev1.Service) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// templateLabels returns the labels with which a pod's StatefulSet or Deployment creates pods.
func templateLabels(ctx context.Context, c client.Reader, p *corev1.Pod) (_ map[string]string, known bool) {
	switch owner := metav1.GetControllerOfNoCopy(p); {
	case owner == nil || workloads.IsCustom(owner.APIVersion):
	case owner.Kind == workloads.KindStatefulSet:
		var s appsv1.StatefulSet
		err := c.Get(ctx, types.NamespacedName{Namespace: p.Namespace, Name: owner.Name}, &s, client.UnsafeDisableDeepCopy)
		return s.Spec.Template.Labels, err == nil
	case owner.Kind == "ReplicaSet":
		var d appsv1.Deployment
		name := strings.TrimSuffix(owner.Name, "-"+p.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
		err := c.Get(ctx, types.NamespacedName{Namespace: p.Namespace, Name: name}, &d, client.UnsafeDisableDeepCopy)
		return d.Spec.Template.Labels, err == nil
	}
	return nil, false
}

// otherSelectedPod returns the name of another pod that a Service selects and that is not ending, or "".
func otherSelectedPod(ctx context.Context, c client.Reader, s *corev1.Service, p *corev1.Pod) (name string, err error) {
	var pods corev1.PodList
	err = c.List(ctx, &pods, client.InNamespace(p.Namespace), client.MatchingLabels(s.Spec.Selector), client.UnsafeDisableDeepCopy)
	for i := range pods.Items {
		if other := &pods.Items[i]; other.UID != p.UID && other.DeletionTimestamp == nil && !placement.TerminalPhase(other) {
			name = max(name, other.Name)
		}
	}
	return name, err
}
