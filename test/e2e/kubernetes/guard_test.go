// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package kubernetes

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// whileGuarding guards each namespace and each workload with a claim that the cases create during run. It fails the test
// if a pod with a claim has run without ever being guarded.
func (s stage) whileGuarding(run func()) {
	s.Run("apply", "-f", "testdata/await-guard.yaml")
	defer s.Run("delete", "-f", "testdata/await-guard.yaml")

	config, err := s.Lab.RESTConfig()
	s.Must(err)
	informers, err := cache.New(config, cache.Options{})
	s.Must(err)
	pods := census{ran: map[types.UID]string{}, guarded: map[types.UID]bool{}}
	for kind, handler := range map[client.Object]toolscache.ResourceEventHandlerFuncs{
		&corev1.Namespace{}:   {AddFunc: func(o any) { s.guardNamespace(o.(*corev1.Namespace)) }},
		&appsv1.StatefulSet{}: {AddFunc: func(o any) { s.guardStatefulSet(o.(*appsv1.StatefulSet)) }},
		&corev1.Pod{}:         {UpdateFunc: func(_, o any) { pods.note(o.(*corev1.Pod)) }},
	} {
		informer, err := informers.GetInformer(s.Ctx, kind)
		s.Must(err)
		_, err = informer.AddEventHandler(handler)
		s.Must(err)
	}
	ctx, cancel := context.WithCancel(s.Ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- informers.Start(ctx) }()
	run()
	cancel()
	s.Must(<-ended)

	s.T.Logf("%d pods with claims have run", len(pods.ran))
	for uid, name := range pods.ran {
		if !pods.guarded[uid] {
			s.T.Errorf("pod %s has run on a claim, and was never guarded", name)
		}
	}
}

// census records the pods with claims.
type census struct {
	ran     map[types.UID]string
	guarded map[types.UID]bool
}

func (c census) note(p *corev1.Pod) {
	if p.Status.Phase == corev1.PodRunning && hasClaim(p.Spec) {
		c.ran[p.UID] = p.Namespace + "/" + p.Name
	}
	if p.Labels[v1alpha1.LabelApp] != "" {
		c.guarded[p.UID] = true
	}
}

func hasClaim(pod corev1.PodSpec) bool {
	return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
}

// guardNamespace creates one app for all pods that no StatefulSet owns. Most cases use no claim, so a StatefulSet without
// replicas gives their namespace a guarded one, and makes their pods its bystanders.
func (s stage) guardNamespace(ns *corev1.Namespace) {
	if ns.Labels["e2e-run"] == "" {
		return
	}
	s.create(emptyStatefulSet(ns.Name))
	s.createApp(ns.Name, "other-pods", v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{
		MatchExpressions: []metav1.LabelSelectorRequirement{{Key: appsv1.StatefulSetPodNameLabel, Operator: metav1.LabelSelectorOpDoesNotExist}},
	}})
}

func (s stage) guardStatefulSet(set *appsv1.StatefulSet) {
	if len(set.Spec.VolumeClaimTemplates) > 0 || hasClaim(set.Spec.Template.Spec) {
		s.createApp(set.Namespace, set.Name, v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{Kind: "StatefulSet", Name: set.Name}})
	}
}

func (s stage) createApp(namespace, name string, spec v1alpha1.GuardedStatefulAppSpec) {
	spec.Mode = v1alpha1.ModeEnforce
	s.create(&v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: spec})
}

// create creates an object, unless its case is over already.
func (s stage) create(o client.Object) {
	err := client.IgnoreAlreadyExists(s.Client.Create(s.Ctx, o))
	over := apierrors.IsNotFound(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
	if err != nil && !over {
		s.T.Errorf("cannot guard namespace %s: %v", o.GetNamespace(), err)
	}
}

func emptyStatefulSet(namespace string) *appsv1.StatefulSet {
	const name = "guarded-neighbour"
	labels := map[string]string{"app": name}
	return &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: appsv1.StatefulSetSpec{
		Replicas: new(int32(0)),
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "pause", Image: lab.PauseImage}}},
		},
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")}},
		}}},
	}}
}
