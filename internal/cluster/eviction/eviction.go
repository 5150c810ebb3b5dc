// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package eviction evicts a pod, if disruption budgets and admission allow it.
package eviction

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ErrNotEvicted means that the API server has refused an eviction.
var ErrNotEvicted = errors.New("cannot be evicted")

// Evict deletes a pod if disruption budgets and admission allow it. Its error wraps ErrNotEvicted if they do not. A pod
// that is gone, or was replaced by another of the same name, counts as evicted. With dryRun nothing is deleted.
func Evict(ctx context.Context, c client.Client, pod *corev1.Pod, dryRun bool) error {
	options := &metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &pod.UID}}
	if dryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	err := c.SubResource("eviction").Create(ctx, pod, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}, DeleteOptions: options})
	var answer apierrors.APIStatus
	switch {
	case apierrors.IsNotFound(err), apierrors.IsConflict(err):
		return nil
	case errors.As(err, &answer): // a webhook chooses the code of its refusal
		return fmt.Errorf("pod %s/%s %w: %w", pod.Namespace, pod.Name, ErrNotEvicted, err)
	default:
		return err
	}
}
