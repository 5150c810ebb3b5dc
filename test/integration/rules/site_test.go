// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

// Package rules runs the rules of the GuardConfig on workloads of many shapes. The manager, its rights and policies, and Kubernetes'
// controllers and scheduler are real. The kubelets, the storage, the BMCs and the operators are played.
package rules

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

type site struct {
	*cluster.Cluster
	t *testing.T
	// operated are the pods that the test creates in place of an operator.
	operated []*unstructured.Unstructured
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// eventually ends the test with what a check still finds wrong when the time is up.
func (s *site) eventually(check func() error) {
	s.t.Helper()
	var last error
	_ = wait.PollUntilContextTimeout(s.t.Context(), 500*time.Millisecond, 4*time.Minute, true, func(context.Context) (bool, error) {
		last = check()
		return last == nil, nil
	})
	s.must(last)
}

func startSite(t *testing.T) *site {
	s := &site{t: t}
	ctx, dir := t.Context(), t.TempDir()
	binary, err := cluster.Build(ctx, dir)
	s.must(err)
	s.Cluster, err = cluster.Start(ctx, dir, cluster.Size{Hosts: 5})
	s.must(err)
	t.Cleanup(func() { s.must(s.Stop()) })
	s.must(s.Fill(ctx))
	stop, err := s.StartKubernetes(func(name string) string { return envtest.Component(t, name) })
	s.must(err)
	t.Cleanup(stop)
	s.must(errors.Join(s.RunKubelets(), s.AddBMCs(ctx, s.Hosts...)))
	manager, err := s.StartManager(binary, "--leader-elect=false")
	s.must(err)
	t.Cleanup(func() {
		manager.Stop()
		if log, _ := os.ReadFile(manager.Log); t.Failed() {
			t.Logf("the end of the manager's log:\n%s", log[max(0, len(log)-4<<10):])
		}
	})
	s.awaitConfig(v1alpha1.ConditionPoliciesEffective, metav1.ConditionTrue)
	return s
}

func (s *site) awaitConfig(condition string, status metav1.ConditionStatus) *v1alpha1.GuardConfig {
	s.t.Helper()
	config := &v1alpha1.GuardConfig{}
	s.eventually(func() error {
		err := s.Admin.Get(s.t.Context(), client.ObjectKey{Name: v1alpha1.GuardConfigName}, config)
		if err == nil && !meta.IsStatusConditionPresentAndEqual(config.Status.Conditions, condition, status) {
			err = fmt.Errorf("the GuardConfig has %v", config.Status.Conditions)
		}
		return err
	})
	return config
}

func (s *site) parse(manifest string) (all []*unstructured.Unstructured) {
	s.t.Helper()
	for document := range strings.SplitSeq("\n"+manifest, "\n---\n") {
		o := &unstructured.Unstructured{}
		s.must(yaml.Unmarshal([]byte(document), &o.Object))
		if o.Object != nil {
			all = append(all, o)
		}
	}
	return all
}

// ensure creates an object, or reads the one that exists.
func (s *site) ensure(o client.Object) {
	s.t.Helper()
	s.eventually(func() error { // a new kind or namespace takes a moment
		return errors.Join(client.IgnoreAlreadyExists(s.Admin.Create(s.t.Context(), o)), s.Admin.Get(s.t.Context(), client.ObjectKeyFromObject(o), o))
	})
}

// install creates the objects of a manifest in a namespace, with the kinds, owners, accounts and claims that it lacks.
func (s *site) install(namespace, manifest string) {
	s.ensure(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}})
	for _, o := range s.parse(manifest) {
		o.SetNamespace(namespace)
		owners := o.GetOwnerReferences()
		for i, ref := range owners {
			owner := &unstructured.Unstructured{Object: map[string]any{"apiVersion": ref.APIVersion, "kind": ref.Kind}}
			owner.SetNamespace(namespace)
			owner.SetName(ref.Name)
			s.define(owner.GroupVersionKind())
			s.ensure(owner)
			owners[i].UID = owner.GetUID()
		}
		o.SetOwnerReferences(owners)
		if account, _, _ := unstructured.NestedString(o.Object, "spec", "template", "spec", "serviceAccountName"); account != "" {
			s.ensure(&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: account}})
		}
		if o.GetKind() == "Pod" {
			s.operated = append(s.operated, o.DeepCopy())
		}
		s.define(o.GroupVersionKind())
		s.ensure(o)
	}
}

// define creates the CRD of a custom kind.
func (s *site) define(kind schema.GroupVersionKind) {
	if !workloads.IsCustom(kind.GroupVersion().String()) || strings.HasSuffix(kind.Group, ".k8s.io") {
		return
	}
	s.ensure(s.parse(fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[1]s.%[2]s},
spec: {group: %[2]s, scope: Namespaced, names: {plural: %[1]s, kind: %[3]s}, versions: [{name: %[4]s, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object}}}]}}`, strings.ToLower(kind.Kind)+"s", kind.Group, kind.Kind, kind.Version))[0])
}

// provision gives each pod its claims, and each claim a volume.
func (s *site) provision(pods []corev1.Pod) error {
	ctx := s.t.Context()
	var failed []error
	for i := range pods {
		for _, name := range podfacts.ClaimsOf(&pods[i]) {
			if pods[i].Spec.NodeName == "" {
				claim := s.parse(`{apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)[0]
				claim.SetNamespace(pods[i].Namespace)
				claim.SetName(name)
				failed = append(failed, client.IgnoreAlreadyExists(s.Admin.Create(ctx, claim)))
			}
		}
	}
	var claims corev1.PersistentVolumeClaimList
	failed = append(failed, s.Admin.List(ctx, &claims))
	for _, c := range claims.Items {
		if c.Spec.VolumeName != "" {
			continue
		}
		pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-" + string(c.UID)}, Spec: corev1.PersistentVolumeSpec{
			AccessModes: c.Spec.AccessModes, VolumeMode: c.Spec.VolumeMode, Capacity: c.Spec.Resources.Requests, StorageClassName: ptr.Deref(c.Spec.StorageClassName, ""),
			ClaimRef:               &corev1.ObjectReference{Namespace: c.Namespace, Name: c.Name},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: cluster.Driver, VolumeHandle: string(c.UID)}}}}
		failed = append(failed, client.IgnoreAlreadyExists(s.Admin.Create(ctx, pv)))
	}
	return errors.Join(failed...)
}

// awaitRunning waits until each workload has all its pods, of its latest revision, and none of those that are to go.
func (s *site) awaitRunning(gone map[types.UID]bool) (pods []corev1.Pod) {
	s.t.Helper()
	s.eventually(func() error {
		var list corev1.PodList
		var sets appsv1.StatefulSetList
		var deployments appsv1.DeploymentList
		ctx := s.t.Context()
		failed := []error{s.Admin.List(ctx, &list), s.Admin.List(ctx, &sets), s.Admin.List(ctx, &deployments)}
		pods = slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return p.Namespace == admission.DefaultNamespace })
		failed = append(failed, s.provision(pods))
		for _, p := range pods {
			if gone[p.UID] || p.Status.Phase != corev1.PodRunning {
				failed = append(failed, fmt.Errorf("pod %s/%s is %s: %v", p.Namespace, p.Name, p.Status.Phase, p.Status.Conditions))
			}
		}
		for _, set := range sets.Items {
			if set.Status.ReadyReplicas != *set.Spec.Replicas {
				failed = append(failed, fmt.Errorf("StatefulSet %s/%s has %+v", set.Namespace, set.Name, set.Status))
			}
		}
		for _, d := range deployments.Items {
			wanted := *d.Spec.Replicas
			if st := d.Status; st.ObservedGeneration < d.Generation || st.ReadyReplicas != wanted || st.UpdatedReplicas != wanted {
				failed = append(failed, fmt.Errorf("Deployment %s/%s has %+v", d.Namespace, d.Name, st))
			}
		}
		return errors.Join(failed...)
	})
	return pods
}
