// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/plan"
)

// tolerate lets an unguarded pod of the host tolerate taints without limit, which also cancels an eviction that is pending. The new
// tolerations come first, because Kubernetes goes by the first that matches.
func (r *round) tolerate(ctx context.Context, action plan.Action, taints ...string) error {
	p := r.PodNamed(action.Target)
	if p == nil {
		return errPlanChanged
	}
	var first []corev1.Toleration
	for _, taint := range taints {
		first = append(first, corev1.Toleration{Key: taint, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute})
	}
	return r.writeBeside(ctx, action.Key(), func(ctx context.Context) error {
		return r.patch(ctx, p, func() { p.Spec.Tolerations = append(first, p.Spec.Tolerations...) })
	})
}
