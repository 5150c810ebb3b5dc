// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package repair

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// checkReplacement adds why the silent pod should not be replaced now, or could not run elsewhere.
func (r *Repairer) checkReplacement(ctx context.Context, s *state, pod *corev1.Pod, a *apprepair.App) (err error) {
	var node corev1.Node
	if err := r.Live.Get(ctx, types.NamespacedName{Name: pod.Spec.NodeName}, &node); err != nil {
		return err
	}
	blocked := ""
	if node.Spec.Unschedulable || node.Annotations[v1alpha1.AnnotationMaintenance] != "" {
		blocked = "somebody works on its node " + node.Name
	}
	if a.Rollout, err = r.rollout(ctx, s); err != nil {
		return err
	}
	if lower := s.Guarded.LowerPodNotReady(pod.Name); lower != "" {
		blocked = fmt.Sprintf("the StatefulSet starts no new one before pod %s is ready (podManagementPolicy OrderedReady)", lower)
	}
	if claim := storage.LooseClaim(ctx, r.Client, pod); claim != "" && storage.HasSeveralNodes(ctx, r.Client) {
		blocked = "a new one might start on another node, without the files of claim " + claim + ": give its hostPath volume a nodeAffinity"
	}
	for i := range a.Pods {
		if a.Pods[i].UID == string(pod.UID) && a.Pods[i].Blocked == "" {
			a.Pods[i].Blocked = blocked
		}
	}
	if a.Action != apprepair.Migrate {
		return nil
	}
	if !s.Capable.MutatingPolicies {
		a.NoOtherHost = apprepair.NeedsMutatingPolicies
		return nil
	}
	if other := s.otherUser(pod); other != nil {
		a.NoOtherHost = fmt.Sprintf("pod %s/%s uses its volume on %s, and has to finish first", other.Namespace, other.Name, pod.Spec.NodeName)
		return nil
	}
	others := scheduling.OtherHosts{Cache: r.Client, Live: r.Live, HasIncident: func(host string) bool { return s.Incidents[host] != nil }}
	a.NoOtherHost, err = others.WhyNone(ctx, pod, s.Guarded.Workload)
	return err
}

// otherUser returns a pod that uses a volume of the given one on its host or may be about to, or nil. The successor of a
// moved pod would wait for it. Replicas that share a claim for many hosts do not wait for each other.
func (s *state) otherUser(pod *corev1.Pod) *corev1.Pod {
	var claims []string
	for _, claim := range podfacts.ClaimKeysOf(pod) {
		if s.Guarded.Workload.Replicas < 2 || !s.Claims.ManyHosts(claim) {
			claims = append(claims, s.Claims.SameVolume(claim)...)
		}
	}
	shared := func(claim string) bool { return slices.Contains(claims, claim) }
	for _, p := range s.AllPods() {
		here := p.Spec.NodeName == pod.Spec.NodeName || p.Spec.NodeName == "" && !placement.Gated(p)
		if p.UID != pod.UID && here && !placement.Finished(p) && slices.ContainsFunc(podfacts.ClaimKeysOf(p), shared) {
			return p
		}
	}
	return nil
}

// rollout says what is being changed about the workload, or returns "".
func (r *Repairer) rollout(ctx context.Context, s *state) (string, error) {
	name := types.NamespacedName{Namespace: s.App.Namespace, Name: s.Guarded.Workload.Name}
	const under = "a rollout is under way, and may be the cause"
	switch s.Guarded.Workload.Kind {
	case workloads.KindStatefulSet:
		var w appsv1.StatefulSet
		if err := r.Live.Get(ctx, name, &w); err != nil {
			return "", err
		}
		if w.Status.ObservedGeneration < w.Generation ||
			w.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType && w.Status.CurrentRevision != w.Status.UpdateRevision {
			return under, nil
		}
	case workloads.KindDeployment:
		var w appsv1.Deployment
		if err := r.Live.Get(ctx, name, &w); err != nil {
			return "", err
		}
		if w.Status.ObservedGeneration < w.Generation || int(w.Status.UpdatedReplicas) < s.Guarded.Workload.Replicas {
			return under, nil
		}
	}
	return "", nil
}
