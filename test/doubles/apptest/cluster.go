// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package apptest reconciles a GuardedStatefulApp in a cluster in memory, for the tests of the controller and its packages.
package apptest

import (
	"context"
	"errors"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// Cluster is a cluster in memory: the namespace shop with two hosts, and the app "app" that guards the workload
// "db". Each test changes some of it.
type Cluster struct {
	App      *v1alpha1.GuardedStatefulApp
	Others   []*v1alpha1.GuardedStatefulApp
	Services []*corev1.Service
	Workload client.Object
	Claim    *corev1.PersistentVolumeClaim
	Volume   *corev1.PersistentVolume
	Driver   *storagev1.CSIDriver
	Pod      *corev1.Pod
	MorePods []*corev1.Pod
	Budgets  []*policyv1.PodDisruptionBudget
	Hosts    []*corev1.Node
	// Listed and Shared are the namespace's lists of guarded and of shared claims at the start.
	Listed, Shared  string
	NamespaceLabels map[string]string
	// Profile is the FencingProfile, or nil.
	Profile *v1alpha1.FencingProfile
	// LeaseStaleSeconds is a setting of the GuardConfig.
	LeaseStaleSeconds int32
	Budget            v1alpha1.FenceBudget
	Witness           v1alpha1.Witness
	// Accounts are the service accounts in kube-system.
	Accounts []string
	// Effective is the status of the GuardConfig's condition PoliciesEffective; empty if there is no GuardConfig.
	Effective metav1.ConditionStatus
	// NoMutatingPolicies is true if an API server lacks MutatingAdmissionPolicy. If there is a GuardConfig, only that tells of it.
	NoMutatingPolicies bool
	// AccountsUnreadable makes reads of service accounts fail.
	AccountsUnreadable bool
	// ClassesError is the answer to a list of VolumeSnapshotClasses, and ReplicasError to one of Longhorn's Replicas.
	ClassesError, ReplicasError error
	// Refused are the requests that a webhook refuses; see [fakeapi.Refusing].
	Refused []string
	// MayEndLeases is the answer to the manager's questions about its rights.
	MayEndLeases bool
	More         []client.Object
}

// NewCluster returns a cluster without findings: a StatefulSet with one replica, and one volume that any host can
// attach.
func NewCluster() *Cluster {
	return &Cluster{
		App: NewApp("app", 2, "StatefulSet"),
		Workload: &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "db"},
			Spec: appsv1.StatefulSetSpec{Replicas: ptr.To[int32](1), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}},
				Template: podTemplate()}},
		Claim: &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"},
			Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv-1", AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}}},
		Volume: &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"},
			Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{
				CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "h-1"}}}},
		Driver: &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: "csi.example.com"}},
		Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "db-0", Labels: map[string]string{"runs": "db"},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db", UID: "db",
				Controller: ptr.To(true)}}}, Spec: PodSpec()},
		Budgets:   []*policyv1.PodDisruptionBudget{NewBudget("db")},
		Hosts:     []*corev1.Node{NewHost("node-1", "a"), NewHost("node-2", "b")},
		Accounts:  []string{"node-controller", "pod-garbage-collector", "attachdetach-controller"},
		Effective: metav1.ConditionTrue,
	}
}

// NewApp returns an app for the workload "db", created at a Unix time.
func NewApp(name string, created int64, kind string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name),
			CreationTimestamp: metav1.NewTime(time.Unix(created, 0))},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: "db"}},
	}
}

func podTemplate() corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"runs": "db"}}, Spec: PodSpec()}
}

// PodSpec returns a pod with one database, which uses the claim.
func PodSpec() corev1.PodSpec {
	return corev1.PodSpec{
		Containers: []corev1.Container{{Name: "db", ReadinessProbe: &corev1.Probe{},
			Ports: []corev1.ContainerPort{{Name: "sql", ContainerPort: 5432}}}},
		Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}},
	}
}

// NewHost returns a Node in a rack.
func NewHost(name, rack string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name, "rack": rack}}}
}

// NewBudget returns a budget that covers the pods of the workload and allows one eviction.
func NewBudget(name string) *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Generation: 1},
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}},
			MaxUnavailable: ptr.To(intstr.FromInt32(1))},
		Status: policyv1.PodDisruptionBudgetStatus{ObservedGeneration: 1, ExpectedPods: 2, DesiredHealthy: 1, CurrentHealthy: 2,
			DisruptionsAllowed: 1}}
}

// newClient returns a client of the cluster.
func (c *Cluster) newClient(t *testing.T) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme), longhorn.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(admissionv1.SchemeGroupVersion.WithKind("ValidatingAdmissionPolicy"), meta.RESTScopeRoot)
	if !c.NoMutatingPolicies || c.Effective != "" {
		mapper.Add(admissionv1.SchemeGroupVersion.WithKind("MutatingAdmissionPolicy"), meta.RESTScopeRoot)
	}
	shop := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop", Labels: c.NamespaceLabels}}
	admission.SetList(shop, v1alpha1.AnnotationClaims, c.Listed)
	admission.SetList(shop, v1alpha1.AnnotationShared, c.Shared)
	objects := []client.Object{c.App, c.Claim, c.Volume, c.Driver, c.Pod, shop}
	objects = append(objects, c.More...)
	if c.Workload != nil {
		objects = append(objects, c.Workload)
	}
	for _, object := range c.Others {
		objects = append(objects, object)
	}
	for _, v := range c.Services {
		objects = append(objects, v)
	}
	for _, h := range c.Hosts {
		objects = append(objects, h)
	}
	if c.Profile != nil {
		objects = append(objects, c.Profile)
	}
	for _, b := range c.Budgets {
		objects = append(objects, b)
	}
	for _, p := range c.MorePods {
		objects = append(objects, p)
	}
	for _, name := range c.Accounts {
		objects = append(objects, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name}})
	}
	if c.Effective != "" {
		mutating := metav1.Condition{Type: v1alpha1.ConditionMutatingPolicies, Status: metav1.ConditionTrue}
		if c.NoMutatingPolicies {
			mutating.Status = metav1.ConditionFalse
		}
		objects = append(objects, &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName},
			Spec: v1alpha1.GuardConfigSpec{LeaseStaleSeconds: c.LeaseStaleSeconds, FenceBudget: c.Budget, Witness: c.Witness}, Status: v1alpha1.GuardConfigStatus{
				Conditions: []metav1.Condition{{Type: v1alpha1.ConditionPoliciesEffective, Status: c.Effective, Message: "what the canary found"}, mutating}}})
	}
	return fakeapi.WithIndexes(fakeapi.NewClientBuilder(scheme).WithRESTMapper(mapper).
		WithIndex(&coordinationv1.Lease{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).
		WithIndex(&corev1.Event{}, "reason", func(o client.Object) []string { return []string{o.(*corev1.Event).Reason} }).
		WithIndex(&corev1.Event{}, "involvedObject.uid", func(o client.Object) []string { return []string{string(o.(*corev1.Event).InvolvedObject.UID)} }).
		WithInterceptorFuncs(interceptor.Funcs{Create: c.answerReviews}).
		WithStatusSubresource(&v1alpha1.GuardedStatefulApp{}).WithObjects(objects...)).Build()
}

func (c *Cluster) answerReviews(ctx context.Context, api client.WithWatch, object client.Object, opts ...client.CreateOption) error {
	if review, is := object.(*authorizationv1.SelfSubjectAccessReview); is {
		review.Status.Allowed = c.MayEndLeases
		return nil
	}
	return api.Create(ctx, object, opts...)
}

// TCPProbe only connects to the database.
var TCPProbe = v1alpha1.Probe{Name: "tcp", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}, PeriodSeconds: 1,
	TimeoutSeconds: 1, FailureThreshold: 1}
