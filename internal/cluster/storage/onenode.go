// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// OnOneNode reports whether only one of the cluster's Nodes can use a volume.
func OnOneNode(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) bool {
	if pv.Spec.Local != nil || IsLoose(pv) {
		return true
	}
	if !selectsNodes(pv) {
		return false
	}
	fits := map[string]bool{}
	for _, term := range pv.Spec.NodeAffinity.Required.NodeSelectorTerms {
		for _, name := range matchingNodes(ctx, c, term) {
			fits[name] = true
		}
	}
	return len(fits) < 2 && (pv.Spec.HostPath != nil || HasSeveralNodes(ctx, c))
}

func selectsNodes(pv *corev1.PersistentVolume) bool {
	return pv.Spec.NodeAffinity != nil && pv.Spec.NodeAffinity.Required != nil
}

// IsLoose reports whether a volume is a directory of whichever node its pod has. The scheduler does not know that its files are on
// one node. The access mode ReadWriteMany, or a nodeAffinity that fits several nodes, declares a directory that they share.
func IsLoose(pv *corev1.PersistentVolume) bool {
	return pv.Spec.HostPath != nil && !selectsNodes(pv) && !slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteMany)
}

// LooseClaim returns the first claim of a pod that has such a volume, or "".
func LooseClaim(ctx context.Context, c client.Reader, p *corev1.Pod) string {
	for _, claim := range podfacts.ClaimsOf(p) {
		if pv, err := VolumeOf(ctx, c, p.Namespace, claim); err == nil && IsLoose(pv) {
			return claim
		}
	}
	return ""
}

// HasSeveralNodes reports whether the cluster has more than one Node.
func HasSeveralNodes(ctx context.Context, c client.Reader) bool {
	return len(twoNodes(ctx, c, labels.Everything())) > 1
}

// matchingNodes returns the names of Nodes that match a term, at most two where Nodes must be listed.
func matchingNodes(ctx context.Context, c client.Reader, t corev1.NodeSelectorTerm) []string {
	var without []string
	for _, f := range t.MatchFields { // metadata.name is the only supported field
		if f.Operator == corev1.NodeSelectorOpIn {
			return f.Values
		}
		without = append(without, f.Values...)
	}
	if len(t.MatchExpressions)+len(t.MatchFields) == 0 {
		return nil
	}
	selector := labels.Everything()
	for _, e := range t.MatchExpressions {
		wants, err := labels.NewRequirement(e.Key, operators[e.Operator], e.Values)
		if err != nil {
			return nil
		}
		selector = selector.Add(*wants)
	}
	return twoNodes(ctx, c, selector, without...)
}

// twoNodes returns the names of Nodes that match the selector and are not in without. It lists only as many as are
// needed to find two.
func twoNodes(ctx context.Context, c client.Reader, selector labels.Selector, without ...string) []string {
	var nodes corev1.NodeList
	few := client.Limit(2 + len(without))
	if err := c.List(ctx, &nodes, client.MatchingLabelsSelector{Selector: selector}, few, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	var out []string
	for i := range nodes.Items {
		if name := nodes.Items[i].Name; !slices.Contains(without, name) {
			out = append(out, name)
		}
	}
	return out
}

var operators = map[corev1.NodeSelectorOperator]selection.Operator{
	corev1.NodeSelectorOpIn:           selection.In,
	corev1.NodeSelectorOpNotIn:        selection.NotIn,
	corev1.NodeSelectorOpExists:       selection.Exists,
	corev1.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
	corev1.NodeSelectorOpGt:           selection.GreaterThan,
	corev1.NodeSelectorOpLt:           selection.LessThan,
}
