// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package hoststatetest has the objects of a host, for tests that gather its state.
package hoststatetest

import (
	"errors"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory/inventorytest"
)

// NewAPI returns a fake client with these objects and the indexes of the manager's cache.
func NewAPI(t *testing.T, objects ...client.Object) client.Client {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return inventorytest.WithIndexes(inventorytest.NewClientBuilder(scheme).WithObjects(objects...)).Build()
}

// ReadyNode returns a Node in boot b1.
func ReadyNode(name string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, UID: "n1"}}
	n.Status.NodeInfo.BootID, n.Status.NodeInfo.SystemUUID = "b1", "m1"
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.1"}}
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	return n
}

// FreshLease returns a kubelet's Lease that was just renewed.
func FreshLease(name string) *coordinationv1.Lease {
	at, lasts := metav1.NowMicro(), int32(40)
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: name},
		Spec: coordinationv1.LeaseSpec{RenewTime: &at, LeaseDurationSeconds: &lasts}}
}

// GuardedPod returns the pod shop/db-0 on host "h", with all that makes it guarded.
func GuardedPod() []client.Object {
	labels := map[string]string{"app": "db"}
	app := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop",
		Name: "db", Finalizers: []string{v1alpha1.FinalizerApp}}}
	app.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: labels}
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "p1", Labels: labels}}
	p.Spec.NodeName, p.Status.PodIP, p.Status.Phase = "h", "198.51.100.1", corev1.PodRunning
	p.Spec.Volumes = []corev1.Volume{{Name: "data",
		VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
	list := map[string]string{v1alpha1.AnnotationClaims: "db=data"}
	return []client.Object{app, p, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"}},
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: list}}}
}
