// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"runtime"
	"time"

	"github.com/awslabs/operatorpkg/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	kwok "sigs.k8s.io/karpenter/kwok/apis/v1alpha1"
	karpenter "sigs.k8s.io/karpenter/pkg/apis/v1"
	"sigs.k8s.io/karpenter/pkg/cloudprovider"
	"sigs.k8s.io/karpenter/pkg/controllers"
	"sigs.k8s.io/karpenter/pkg/controllers/state"
	"sigs.k8s.io/karpenter/pkg/operator"
	"sigs.k8s.io/karpenter/pkg/scheduling"
)

// repairAfter is how long Karpenter tolerates a Node that is not Ready. On AWS it is 30 minutes.
const repairAfter = 30 * time.Second

const karpenterOwner = "karpenter"

func runKarpenter(c cloud, kubeconfig string) error {
	// The operator reads the command line and the environment itself.
	os.Args = []string{os.Args[0], "--disable-leader-election=true", "--feature-gates=NodeRepair=true"}
	if err := os.Setenv("KUBECONFIG", kubeconfig); err != nil {
		return err
	}
	ctx, op := operator.NewOperator()
	provider := karpenterProvider{c}
	cluster := state.NewCluster(op.Clock, op.GetClient(), provider)
	all := controllers.NewControllers(ctx, op.Manager, op.Clock, op.GetClient(), op.EventRecorder, provider, provider, cluster, op.InstanceTypeStore)
	op.WithControllers(ctx, all...).Start(ctx)
	return nil
}

// The lab has one type of instance.
var (
	instanceLabels = map[string]string{
		corev1.LabelInstanceTypeStable: "lab",
		corev1.LabelArchStable:         runtime.GOARCH,
		corev1.LabelOSStable:           runtime.GOOS,
		corev1.LabelTopologyZone:       "lab-1a",
		karpenter.CapacityTypeLabelKey: karpenter.CapacityTypeOnDemand,
	}
	instanceCapacity = corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("1"),
		corev1.ResourceMemory: resource.MustParse("2Gi"),
		corev1.ResourcePods:   resource.MustParse("110"),
	}
)

type karpenterProvider struct{ cloud cloud }

func (karpenterProvider) Name() string { return "lab" }

// GetSupportedNodeClasses borrows the class of Karpenter's own test provider, which needs no settings.
func (karpenterProvider) GetSupportedNodeClasses() []status.Object {
	return []status.Object{&kwok.KWOKNodeClass{}}
}

func (karpenterProvider) GetInstanceTypes(context.Context, *karpenter.NodePool) ([]*cloudprovider.InstanceType, error) {
	return []*cloudprovider.InstanceType{{
		Name:         instanceLabels[corev1.LabelInstanceTypeStable],
		Requirements: scheduling.NewLabelRequirements(instanceLabels),
		Offerings:    cloudprovider.Offerings{{Requirements: scheduling.NewLabelRequirements(instanceLabels), Price: 1, Available: true}},
		Capacity:     instanceCapacity,
		Overhead:     &cloudprovider.InstanceTypeOverhead{},
	}}, nil
}

func (karpenterProvider) RepairPolicies() []cloudprovider.RepairPolicy {
	return []cloudprovider.RepairPolicy{
		{ConditionType: corev1.NodeReady, ConditionStatus: corev1.ConditionFalse, TolerationDuration: repairAfter},
		{ConditionType: corev1.NodeReady, ConditionStatus: corev1.ConditionUnknown, TolerationDuration: repairAfter},
	}
}

func (karpenterProvider) IsDrifted(context.Context, *karpenter.NodeClaim) (cloudprovider.DriftReason, error) {
	return "", nil
}

func (p karpenterProvider) Create(ctx context.Context, _ *karpenter.NodeClaim) (*karpenter.NodeClaim, error) {
	launched, err := p.cloud.launch(ctx, karpenterOwner)
	if err != nil {
		return nil, err
	}
	return claimOf(launched), nil
}

// Delete answers "not found" only at the call after the termination, as the provider of AWS does.
func (p karpenterProvider) Delete(ctx context.Context, claim *karpenter.NodeClaim) error {
	found, err := p.cloud.terminate(ctx, claim.Status.ProviderID)
	if err == nil && !found {
		return notFound(claim.Status.ProviderID)
	}
	return err
}

func (p karpenterProvider) Get(ctx context.Context, providerID string) (*karpenter.NodeClaim, error) {
	i, found, err := p.cloud.find(ctx, providerID)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, notFound(providerID)
	}
	return claimOf(i), nil
}

func (p karpenterProvider) List(ctx context.Context) ([]*karpenter.NodeClaim, error) {
	all, err := p.cloud.list(ctx)
	var claims []*karpenter.NodeClaim
	for _, i := range all {
		if i.Owner == karpenterOwner {
			claims = append(claims, claimOf(i))
		}
	}
	return claims, err
}

func claimOf(i instance) *karpenter.NodeClaim {
	claim := &karpenter.NodeClaim{Status: karpenter.NodeClaimStatus{
		ProviderID: i.ProviderID, Capacity: instanceCapacity.DeepCopy(), Allocatable: instanceCapacity.DeepCopy(),
	}}
	claim.Labels = maps.Clone(instanceLabels)
	return claim
}

func notFound(providerID string) error {
	return cloudprovider.NewNodeClaimNotFoundError(fmt.Errorf("no instance %s", providerID))
}
