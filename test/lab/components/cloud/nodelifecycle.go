// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	"k8s.io/component-base/metrics/prometheus/controllers"
)

// nodeMonitorPeriod is the default of a cloud controller manager.
const nodeMonitorPeriod = 5 * time.Second

func runNodeLifecycle(c cloud, kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	caches := informers.NewSharedInformerFactory(client, 0)
	controller, err := nodelifecycle.NewCloudNodeLifecycleController(caches.Core().V1().Nodes(), client, lifecycleProvider{cloud: c}, nodeMonitorPeriod, 1)
	if err != nil {
		return err
	}
	ctx := context.Background()
	caches.Start(ctx.Done())
	controller.Run(ctx, controllers.NewControllerManagerMetrics("cloud-controller-manager"))
	return nil
}

// lifecycleProvider answers as the provider of AWS does. The controller calls no other method of the interface.
type lifecycleProvider struct {
	cloudprovider.Interface
	cloud cloud
}

func (lifecycleProvider) Instances() (cloudprovider.Instances, bool)       { return nil, false }
func (p lifecycleProvider) InstancesV2() (cloudprovider.InstancesV2, bool) { return p, true }

func (p lifecycleProvider) InstanceExists(ctx context.Context, node *corev1.Node) (bool, error) {
	_, found, err := p.cloud.find(ctx, node.Spec.ProviderID)
	return found, err
}

func (p lifecycleProvider) InstanceShutdown(ctx context.Context, node *corev1.Node) (bool, error) {
	i, _, err := p.cloud.find(ctx, node.Spec.ProviderID)
	return i.State == "stopped", err
}

func (lifecycleProvider) InstanceMetadata(_ context.Context, node *corev1.Node) (*cloudprovider.InstanceMetadata, error) {
	return &cloudprovider.InstanceMetadata{ProviderID: node.Spec.ProviderID}, nil
}
