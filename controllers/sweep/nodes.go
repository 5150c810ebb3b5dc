// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// listsOnlyGoneTaints reports whether a Node has the list of Holdfast's taints, and somebody has removed them all. The list
// would make the next out-of-service taint count as Holdfast's.
func listsOnlyGoneTaints(n *corev1.Node) bool {
	list, has := n.Annotations[v1alpha1.AnnotationTaints]
	return has && !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == v1alpha1.TaintFenced || slices.Contains(strings.Split(list, ","), t.Key)
	})
}

// sweepNode removes such a list. The lock of the patch confirms that the Node is as the cache has it.
func (s Sweeper) sweepNode(ctx context.Context, n *corev1.Node) (outcome, error) {
	if !listsOnlyGoneTaints(n) {
		return settled, nil
	}
	return settled, s.patch(ctx, n, func() { delete(n.Annotations, v1alpha1.AnnotationTaints) })
}
