// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	clusterv1 "sigs.k8s.io/cluster-api/api/core/v1beta2"
	"sigs.k8s.io/cluster-api/controllers/clustercache"
	"sigs.k8s.io/cluster-api/core/reconcilers/machine"
	"sigs.k8s.io/cluster-api/core/setup"
	"sigs.k8s.io/cluster-api/util/index"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

// runClusterAPI runs the Machine controller with the defaults of Cluster API. The cluster manages itself.
func runClusterAPI(c cloud, kubeconfig string) error {
	const name = "cluster-api-controller-manager"
	ctrl.SetLogger(klog.Background())
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), apiextensionsv1.AddToScheme(scheme), clusterv1.AddToScheme(scheme)); err != nil {
		return err
	}
	manager, err := ctrl.NewManager(config, ctrl.Options{
		Scheme: scheme, Metrics: metrics.Options{BindAddress: "0"},
		Cache: setup.ManagerCacheOptions(scheme, name, "", 10*time.Minute), Client: setup.ManagerClientOptions(),
	})
	if err != nil {
		return err
	}
	ctx := context.Background()
	clusters, err := clustercache.SetupWithManager(ctx, manager, clustercache.Options{
		SecretClient: manager.GetAPIReader(), Cache: setup.ClusterCacheCacheOptions(), Client: setup.ClusterCacheClientOptions(name, 20, 30),
	}, controller.Options{})
	if err != nil {
		return err
	}
	machines := &machine.Reconciler{
		Client: manager.GetClient(), APIReader: manager.GetAPIReader(), ClusterCache: clusters, RemoteConditionsGracePeriod: 5 * time.Minute,
	}
	if err := errors.Join(
		index.AddDefaultIndexes(ctx, manager),
		machines.SetupWithManager(ctx, manager, controller.Options{MaxConcurrentReconciles: 10}),
		ctrl.NewControllerManagedBy(manager).For(newLabMachine()).Complete(infrastructure{c, manager.GetClient()}),
	); err != nil {
		return err
	}
	return manager.Start(ctx)
}

func newLabMachine() *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "infrastructure.cluster.x-k8s.io/v1", "kind": "LabMachine"}}
}

// infrastructure terminates the instance of a LabMachine that is deleted. The lab creates both.
type infrastructure struct {
	cloud  cloud
	client client.Client
}

func (r infrastructure) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	m := newLabMachine()
	if err := r.client.Get(ctx, request.NamespacedName, m); err != nil || m.GetDeletionTimestamp() == nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	providerID, _, err := unstructured.NestedString(m.Object, "spec", "providerID")
	if err != nil {
		return ctrl.Result{}, err
	}
	if _, err := r.cloud.terminate(ctx, providerID); err != nil {
		return ctrl.Result{}, err
	}
	m.SetFinalizers(nil)
	return ctrl.Result{}, client.IgnoreNotFound(r.client.Update(ctx, m))
}
