// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
)

func (r *round) keepBoundPod(ctx context.Context, action plan.Action) error {
	p := r.state.PodNamed(action.Target)
	if p == nil {
		return errPlanChanged
	}
	return r.tolerate(ctx, action, hoststate.TaintsToOutlast(p, action.Why == plan.TaintFollows)...)
}

// freeBoundPod gives a toleration a limit, because the API server lets nobody remove one.
func (r *round) freeBoundPod(ctx context.Context, action plan.Action) error {
	p := r.state.PodNamed(action.Target)
	if p == nil {
		return errPlanChanged
	}
	i := slices.Index(p.Spec.Tolerations, hoststate.Toleration(v1alpha1.TaintOutOfService))
	return r.writeBeside(ctx, action.Key(), func(ctx context.Context) error {
		return r.reconciler.patch(ctx, p, func() { p.Spec.Tolerations[i].TolerationSeconds = new(int64(0)) })
	})
}

// tolerate lets a pod of the host tolerate taints without limit, which also cancels an eviction that is pending. The new
// tolerations come first, because Kubernetes goes by the first that matches.
func (r *round) tolerate(ctx context.Context, action plan.Action, taints ...string) error {
	p := r.state.PodNamed(action.Target)
	if p == nil {
		return errPlanChanged
	}
	uid := string(p.UID)
	var first []corev1.Toleration
	for _, taint := range taints {
		first = append(first, hoststate.Toleration(taint))
	}
	err := r.writeBeside(ctx, action.Key(), func(ctx context.Context) error {
		return r.reconciler.patch(ctx, p, func() { p.Spec.Tolerations = append(first, p.Spec.Tolerations...) })
	})
	if _, guarded := r.state.Pods[uid]; guarded && err == nil {
		r.state.Pods[uid] = p
	}
	return err
}
