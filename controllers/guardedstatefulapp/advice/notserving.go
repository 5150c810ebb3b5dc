// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// bundledRuntimes are the distributions whose kubelet and container runtime end together, by the mark in the kubelet's version.
var bundledRuntimes = []struct{ mark, name string }{{"+k3s", "k3s"}, {"+rke2", "RKE2"}}

// notServingFindings proposes whenNotServing Fence where the default costs most. An app that never moves has chosen to wait.
func (a *Adviser) notServingFindings(ctx context.Context, s *subject) []v1alpha1.Finding {
	if own := hostpolicy.SettingsOf(&s.App); own.OnNotServing == verdict.Act || own.OnLoss != verdict.Act {
		return nil
	}
	var costs []string
	if claim := a.shareOfDeployment(ctx, s); claim != "" {
		costs = append(costs, fmt.Sprintf("Kubernetes alone would start this Deployment elsewhere after about six minutes, because claim %s is on a share", claim))
	}
	if name := a.bundledRuntime(ctx, s); name != "" {
		costs = append(costs, fmt.Sprintf("on %s the container runtime ends with the kubelet, and an application that logs then freezes", name))
	}
	if len(costs) == 0 {
		return nil
	}
	fence := s.setInApp("onKubeletFailure", "whenNotServing", v1alpha1.NotServingFence)
	return []v1alpha1.Finding{fence.finding(v1alpha1.ReasonHeldWhenNotServing,
		"if a node lives and neither its kubelet nor the application works, the pod stays held until somebody repairs the node; %s. "+
			"With onKubeletFailure.whenNotServing: Fence in all its apps, and apps.fenceLivingHost: Allow in its FencingProfile, "+
			"Holdfast powers such a node off and moves the pod, also if somebody has stopped the kubelet's unit on purpose without announcing maintenance", strings.Join(costs, "; "))}
}

// ignoredFenceFindings tells an app that asks for the power of a living node which profiles do not grant that.
func (a *Adviser) ignoredFenceFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	own := hostpolicy.SettingsOf(&s.App)
	var asked []string
	if own.OnNotServing == verdict.Act {
		asked = append(asked, "onKubeletFailure.whenNotServing")
	}
	if own.OnIsolation == verdict.Act {
		asked = append(asked, "onIsolation.whenNotServing")
	}
	if own.FenceIfStuck {
		asked = append(asked, "onApplicationFailure.whenPodCannotEnd")
	}
	if len(asked) == 0 {
		return nil
	}
	for _, p := range s.LivePods() {
		if profile := a.profileOf(ctx, p.Spec.NodeName); hostpolicy.LimitsOf(profile).NoLivingFence {
			out = append(out, finding(v1alpha1.ReasonFenceSettingIgnored, "",
				"the value Fence of %s is ignored, because FencingProfile %s does not let apps have a living node powered off: "+
					"have an administrator set spec.apps.fenceLivingHost to Allow there, or remove the setting", strings.Join(asked, " and "), profile.Name))
		}
	}
	return out
}

// shareOfDeployment returns a claim of a Deployment that another node could mount at once, or "".
func (a *Adviser) shareOfDeployment(ctx context.Context, s *subject) string {
	if s.Guarded.Workload.Kind != workloads.KindDeployment {
		return ""
	}
	for _, claim := range slices.Sorted(maps.Keys(s.Guarded.Claims)) {
		pv, err := storage.VolumeOf(ctx, a.Cache, s.App.Namespace, claim)
		if err == nil && !storage.OnOneNode(ctx, a.Cache, pv) && (s.Claims.ManyHosts(s.App.Namespace+"/"+claim) || !storage.NeedsAttach(ctx, a.Cache, pv)) {
			return claim
		}
	}
	return ""
}

// bundledRuntime returns the distribution of one of the app's nodes if it is among bundledRuntimes, or "".
func (a *Adviser) bundledRuntime(ctx context.Context, s *subject) string {
	for _, p := range s.LivePods() {
		var node corev1.Node
		if a.Cache.Get(ctx, client.ObjectKey{Name: p.Spec.NodeName}, &node, client.UnsafeDisableDeepCopy) != nil {
			continue
		}
		for _, d := range bundledRuntimes {
			if strings.Contains(node.Status.NodeInfo.KubeletVersion, d.mark) {
				return d.name
			}
		}
	}
	return ""
}
