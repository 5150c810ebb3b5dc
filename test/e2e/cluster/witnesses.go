// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
)

// startAgents runs an agent on every host, from the image that the hosts have now.
func (s *Cluster) startAgents(ctx context.Context) error {
	if err := s.SetAgents(ctx, true); err != nil || !s.reused || !s.agentImageChanged {
		return err
	}
	for _, verb := range []string{"restart", "status"} {
		if _, err := s.Kubectl(ctx, "rollout", verb, "-n", manifest.Namespace, "daemonset/"+manifest.Name); err != nil {
			return err
		}
	}
	return nil
}

// SetAgents enables or disables the agents, and waits until every host except the unreachable ones has one or none.
func (s *Cluster) SetAgents(ctx context.Context, on bool, dark ...string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	patch := fmt.Sprintf(`{"spec":{"witness":{"enabled":%t}}}`, on)
	if err := s.Client.Patch(ctx, config, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		return err
	}
	if s.options.Agents = on; on {
		return s.AwaitAgents(ctx, dark...)
	}
	return watchUntil(ctx, s.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(manifest.Namespace)}, func(now map[string]*corev1.Pod) bool {
		for _, p := range now {
			if !slices.Contains(dark, p.Spec.NodeName) {
				return false
			}
		}
		return true
	})
}

// AwaitAgents waits until every host except the unreachable ones has a ready agent. It returns at once if agents are
// disabled.
func (s *Cluster) AwaitAgents(ctx context.Context, dark ...string) error {
	if !s.options.Agents {
		return nil
	}
	if _, err := s.AwaitConfig(ctx, "an agent on every host", func(g *v1alpha1.GuardConfig) bool {
		return len(dark) > 0 || ConditionTrue(g.Status.Conditions, v1alpha1.ConditionWitnessesReady)
	}); err != nil {
		return err
	}
	hosts := slices.DeleteFunc(s.hostNames(), func(h string) bool { return slices.Contains(dark, h) })
	err := watchUntil(ctx, s.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(manifest.Namespace)}, func(now map[string]*corev1.Pod) bool {
		ready := map[string]bool{}
		for _, p := range now {
			ready[p.Spec.NodeName] = ready[p.Spec.NodeName] || PodReady(p)
		}
		for _, h := range hosts {
			if !ready[h] {
				return false
			}
		}
		return true
	})
	if err != nil {
		err = fmt.Errorf("not every host has a ready agent: %w", err)
	}
	return err
}

// AgentPod returns the agent's pod on a host.
func (s *Cluster) AgentPod(ctx context.Context, host string) (*corev1.Pod, error) {
	var pods corev1.PodList
	if err := s.Client.List(ctx, &pods, client.InNamespace(manifest.Namespace), client.MatchingFields{"spec.nodeName": host}); err != nil {
		return nil, err
	}
	if len(pods.Items) != 1 {
		return nil, fmt.Errorf("%s has %d agents", host, len(pods.Items))
	}
	return &pods.Items[0], nil
}
