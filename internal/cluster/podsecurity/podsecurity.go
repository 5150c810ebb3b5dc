// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package podsecurity foresees whether Pod Security admission would refuse a pod.
package podsecurity

import (
	"context"
	"fmt"
	"sync"

	corev1 "k8s.io/api/core/v1"
	psapi "k8s.io/pod-security-admission/api"
	pspolicy "k8s.io/pod-security-admission/policy"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

var podSecurity = sync.OnceValue(func() pspolicy.Evaluator {
	evaluator, err := pspolicy.NewEvaluator(pspolicy.DefaultChecks(), nil)
	if err != nil {
		panic(err) // the library refuses its own checks
	}
	return evaluator
})

// SuccessorRefusal says why Pod Security admission would refuse to create a pod like this one now. It is empty if it would not,
// or if that is not known. The API server's own defaults and exemptions cannot be read, so the answer may be wrong either way.
//
// It judges the pod and not its template: admission sees what webhooks have added, and an operator's pod has no template.
func SuccessorRefusal(ctx context.Context, cache client.Reader, pod *corev1.Pod) string {
	var namespace corev1.Namespace
	if trim.IsShrunk(pod) || cache.Get(ctx, client.ObjectKey{Name: pod.Namespace}, &namespace, client.UnsafeDisableDeepCopy) != nil {
		return ""
	}
	enforced := Enforced(&namespace)
	if enforced.Level == psapi.LevelPrivileged {
		return ""
	}
	spec := pod.Spec
	spec.EphemeralContainers = nil // a new pod has none
	result := pspolicy.AggregateCheckResults(podSecurity().EvaluatePod(enforced, &pod.ObjectMeta, &spec))
	if result.Allowed {
		return ""
	}
	return foreign.Text(fmt.Sprintf("it violates PodSecurity %q: %s", enforced, result.ForbiddenReason()))
}

// Enforced returns the level that the labels of a Namespace enforce.
func Enforced(namespace client.Object) psapi.LevelVersion {
	unlabelled := psapi.Policy{Enforce: psapi.LevelVersion{Level: psapi.LevelPrivileged, Version: psapi.LatestVersion()}}
	policy, _ := psapi.PolicyToEvaluate(namespace.GetLabels(), unlabelled) // it reads an invalid label as the API server does
	return policy.Enforce
}
