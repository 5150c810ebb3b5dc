// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package workloads reads the owners of pods: StatefulSets, Deployments, the resources of operators, and an app's selector.
package workloads

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// Kinds of workloads.
const (
	KindStatefulSet = "StatefulSet"
	KindDeployment  = "Deployment"
	// KindPods stands for the owner of the pods that spec.podSelector finds, and for an operator's resource.
	KindPods = "Pods"
)

// Workload is the owner of an app's pods.
type Workload struct {
	Kind, Name string
	// Template is the pod template. For pods found by a selector, it is made from the youngest pod.
	Template corev1.PodTemplateSpec
	// Replicas is the wanted number of pods. It is 1 for pods found by a selector, whose wanted number is unknown.
	Replicas int
	// FirstOrdinal and ClaimTemplates are set for a StatefulSet.
	FirstOrdinal   int
	ClaimTemplates []string
	// OrderedReady is true for a StatefulSet that starts a pod only while those with lower ordinals are ready.
	OrderedReady bool
	// RollingUpdate is true for a Deployment that starts new pods before it stops old ones.
	RollingUpdate bool
	// KeepsOldPods is true if such a Deployment keeps an old pod until a new one is ready: its maxUnavailable is below its replicas.
	KeepsOldPods bool
	// Surges is true unless its maxSurge is 0, with which a new pod comes only when an old one is terminating.
	Surges bool
	// Terminating is true while it is being deleted.
	Terminating bool
	// Controlled is true if another object controls it, such as that of an operator, which would undo changes.
	Controlled bool
	// Selector selects its pods. It is nil for pods found by spec.podSelector, and if it is too large for the cache.
	Selector *metav1.LabelSelector

	uid         types.UID
	replicaSets map[types.UID]bool // ReplicaSets of a Deployment
	// selects tells the pods of spec.podSelector.
	selects func(*corev1.Pod) bool
	// owners are an operator's resource and the custom resources below it. parts are the workloads that they own.
	owners []v1alpha1.Owner
	parts  []*Workload
}

// BuiltInKind returns KindStatefulSet or KindDeployment if a reference names one, and KindPods otherwise. ref may be nil.
func BuiltInKind(ref *v1alpha1.WorkloadReference) string {
	for _, kind := range []string{KindStatefulSet, KindDeployment} {
		if ref != nil && !IsCustom(ref.APIVersion) && strings.EqualFold(ref.Kind, kind) {
			return kind
		}
	}
	return KindPods
}

// MayOverlap reports whether two apps of a namespace may have a pod in common.
func MayOverlap(a, b *v1alpha1.GuardedStatefulApp) bool {
	x, y := BuiltInKind(a.Spec.WorkloadRef), BuiltInKind(b.Spec.WorkloadRef)
	return x == KindPods || y == KindPods || x == y && a.Spec.WorkloadRef.Name == b.Spec.WorkloadRef.Name
}

// KeyOf names a workload of a kind that Kubernetes has. All others have the key KindPods.
func KeyOf(ref *v1alpha1.WorkloadReference) string {
	if kind := BuiltInKind(ref); kind != KindPods {
		return kind + "/" + ref.Name
	}
	return KindPods
}

// AppsOverlapping returns the apps of a namespace for which [MayOverlap] holds with an app of this workload. Nobody may change them.
func AppsOverlapping(ctx context.Context, cache client.Reader, namespace string, ref *v1alpha1.WorkloadReference) ([]v1alpha1.GuardedStatefulApp, error) {
	var same, others v1alpha1.GuardedStatefulAppList
	if KeyOf(ref) == KindPods {
		err := cache.List(ctx, &others, client.InNamespace(namespace), client.UnsafeDisableDeepCopy)
		return others.Items, err
	}
	err := errors.Join(
		cache.List(ctx, &same, client.InNamespace(namespace), client.MatchingFields{indexed.AppWorkload: KeyOf(ref)}, client.UnsafeDisableDeepCopy),
		cache.List(ctx, &others, client.InNamespace(namespace), client.MatchingFields{indexed.AppWorkload: KindPods}, client.UnsafeDisableDeepCopy))
	return append(same.Items, others.Items...), err
}

// Of returns the workload that an app names, or nil if it does not exist.
func Of(ctx context.Context, c client.Reader, g *v1alpha1.GuardedStatefulApp) (*Workload, error) {
	ref := g.Spec.WorkloadRef
	if ref == nil {
		if selectors.Check(g.Spec.PodSelector) != nil { // the app is refused for it; an error would reach everybody who reads several apps
			return &Workload{Kind: KindPods, Name: g.Name, Replicas: 1, selects: func(*corev1.Pod) bool { return false }}, nil
		}
		return BySelector(g), nil
	}
	name := types.NamespacedName{Namespace: g.Namespace, Name: ref.Name}
	var w *Workload
	var err error
	switch BuiltInKind(ref) {
	case KindDeployment:
		w, err = ReadDeployment(ctx, c, name)
	case KindStatefulSet:
		w, err = statefulSet(ctx, c, name)
	default:
		return operated(ctx, c, g)
	}
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("get %s %s: %w", ref.Kind, name, err)
	}
	return w, nil
}

// OfPod returns the StatefulSet or Deployment of a pod, or nil if it has none that can be read.
func OfPod(ctx context.Context, c client.Reader, p *corev1.Pod) (w *Workload) {
	owner := placement.OwnerOf(p)
	switch name := (types.NamespacedName{Namespace: p.Namespace, Name: owner.Name}); owner.Kind {
	case KindStatefulSet:
		w, _ = statefulSet(ctx, c, name)
	case KindDeployment:
		w, _ = ReadDeployment(ctx, c, name)
	}
	return w
}

// BySelector returns the workload of an app with spec.podSelector, and does not check the selector.
func BySelector(g *v1alpha1.GuardedStatefulApp) *Workload {
	selector := g.Spec.PodSelector
	w := &Workload{Kind: KindPods, Name: g.Name, Replicas: 1, selects: func(p *corev1.Pod) bool { return selectors.Selects(selector, p.Labels) }}
	if trim.LacksSelector(g) {
		members := map[string]bool{}
		for _, m := range g.Status.Members {
			members[m.PodUID] = true
		}
		w.selects = func(p *corev1.Pod) bool { return members[string(p.UID)] }
	}
	return w
}

func statefulSet(ctx context.Context, c client.Reader, name types.NamespacedName) (*Workload, error) {
	var s appsv1.StatefulSet
	if err := c.Get(ctx, name, &s); err != nil {
		return nil, err
	}
	w := &Workload{Kind: KindStatefulSet, Name: s.Name, Template: s.Spec.Template, Replicas: replicas(s.Spec.Replicas), Terminating: s.DeletionTimestamp != nil,
		Controlled: metav1.GetControllerOfNoCopy(&s) != nil, Selector: s.Spec.Selector, OrderedReady: s.Spec.PodManagementPolicy != appsv1.ParallelPodManagement, uid: s.UID}
	if s.Spec.Ordinals != nil {
		w.FirstOrdinal = int(s.Spec.Ordinals.Start)
	}
	for _, t := range s.Spec.VolumeClaimTemplates {
		w.ClaimTemplates = append(w.ClaimTemplates, t.Name)
	}
	return w, nil
}

// OfDeployment returns a Deployment as a workload that does not know its pods.
func OfDeployment(d *appsv1.Deployment) *Workload {
	w := &Workload{Kind: KindDeployment, Name: d.Name, Template: d.Spec.Template, Replicas: replicas(d.Spec.Replicas), Terminating: d.DeletionTimestamp != nil,
		Controlled: metav1.GetControllerOfNoCopy(d) != nil, Selector: d.Spec.Selector,
		RollingUpdate: d.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType, uid: d.UID, replicaSets: map[types.UID]bool{}}
	if update := d.Spec.Strategy.RollingUpdate; w.RollingUpdate {
		unavailable := intstr.ValueOrDefault(ptr.Deref(update, appsv1.RollingUpdateDeployment{}).MaxUnavailable, intstr.FromString("25%"))
		n, _ := intstr.GetScaledValueFromIntOrPercent(unavailable, w.Replicas, false) // the API server has validated it
		w.Surges = update == nil || !slices.Contains([]string{"0", "0%"}, update.MaxSurge.String())
		if !w.Surges {
			n = max(n, 1) // as Kubernetes does
		}
		w.KeepsOldPods = n < max(w.Replicas, 1)
	}
	return w
}

// ReadDeployment returns a Deployment as a workload.
func ReadDeployment(ctx context.Context, c client.Reader, name types.NamespacedName) (*Workload, error) {
	var d appsv1.Deployment
	if err := c.Get(ctx, name, &d); err != nil {
		return nil, err
	}
	w := OfDeployment(&d)
	sets := replicaSetList()
	if err := c.List(ctx, sets, client.InNamespace(name.Namespace), client.MatchingFields{indexed.ReplicaSetOwner: string(d.UID)}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	for i := range sets.Items {
		w.replicaSets[sets.Items[i].UID] = true
	}
	return w, nil
}

func replicaSetList() *metav1.PartialObjectMetadataList {
	sets := &metav1.PartialObjectMetadataList{}
	sets.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSetList"))
	return sets
}

func replicas(n *int32) int {
	if n == nil {
		return 1
	}
	return int(*n)
}

// RunsByOperator reports whether a pod, or the workload that owns it, is controlled by a custom resource. w may be nil.
func (w *Workload) RunsByOperator(p *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(p)
	if owner == nil {
		return false
	}
	return IsCustom(owner.APIVersion) || w != nil && w.Controlled && w.Owns(p)
}

// Owns reports whether the pod is one of the workload's own.
func (w *Workload) Owns(p *corev1.Pod) bool {
	if w.selects != nil {
		return w.selects(p)
	}
	if w.owners != nil {
		return w.isOwnerOf(p) || slices.ContainsFunc(w.parts, func(part *Workload) bool { return part.Owns(p) })
	}
	owner := metav1.GetControllerOfNoCopy(p)
	return owner != nil && (owner.UID == w.uid || w.replicaSets[owner.UID])
}

// LooksOwnedBy reports whether a pod's name fits a workload that was deleted or has orphaned its pods.
func LooksOwnedBy(ref *v1alpha1.WorkloadReference, p *corev1.Pod) bool {
	if BuiltInKind(ref) == KindPods {
		return false
	}
	if BuiltInKind(ref) == KindDeployment {
		return placement.DeploymentByName(p) == ref.Name
	}
	rest, ok := strings.CutPrefix(p.Name, ref.Name+"-")
	_, err := strconv.Atoi(rest)
	return ok && err == nil
}

// ClaimEntries returns the entries of the workload's claims for the list of guarded claims that the admission policies
// read. An entry names an expected pod only if the pod's name guarantees that no other pod uses the claim, as for the
// ordinals of a StatefulSet.
func (w *Workload) ClaimEntries(app string) []admission.Claim {
	var out []admission.Claim
	for _, part := range w.parts {
		out = append(out, part.ClaimEntries(app)...)
	}
	if len(out) > 0 {
		return out
	}
	for _, t := range w.ClaimTemplates {
		out = append(out, admission.Claim{App: app, Name: admission.OrdinalClaims(t, w.Name), ExpectedPod: admission.OrdinalPods(w.Name)})
	}
	expectedPod := ""
	if w.Kind == KindStatefulSet && w.Replicas <= 1 {
		expectedPod = w.Name + "-" + strconv.Itoa(w.FirstOrdinal)
	}
	for _, name := range podfacts.ClaimsIn(&w.Template.Spec) {
		out = append(out, admission.Claim{App: app, Name: name, ExpectedPod: expectedPod})
	}
	return out
}

// StartsByName reports whether the admission policies may start pods of the workload without waiting, by their names.
func (w *Workload) StartsByName() bool {
	return w == nil || w.Kind == KindStatefulSet || slices.ContainsFunc(w.parts, (*Workload).StartsByName)
}

// IsBySelector reports whether the pods are those of an app's spec.podSelector.
func (w *Workload) IsBySelector() bool { return w.selects != nil }

// ReplicasOfParts returns how many pods the StatefulSets and Deployments of an operator's resource want.
func (w *Workload) ReplicasOfParts() int {
	wanted := 0
	for _, part := range w.parts {
		wanted += part.Replicas
	}
	return wanted
}
