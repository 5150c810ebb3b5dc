// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
)

// heldVolumes returns the pod's volumes that an incident keeps on their host. The cache is enough, because it is the API server
// that refuses their second attachment. Without an incident, the pod may still start on the volume's own host.
func (r *Reconciler) heldVolumes(ctx context.Context, s *state, w *gatedPod) (held []placement.HeldVolume, err error) {
	for _, claim := range w.claims {
		nodes, err := r.nodesKeeping(ctx, s.claims.PersistentVolumes(w.pod.Namespace+"/"+claim))
		if err != nil {
			return nil, err
		}
		if len(nodes) == 0 {
			continue
		}
		incidents, err := history.List(ctx, r.Client)
		if err != nil {
			return nil, fmt.Errorf("list incidents: %w", err)
		}
		for _, h := range incidents {
			if h.InForce() && slices.Contains(nodes, h.Spec.NodeName) {
				held = append(held, placement.HeldVolume{Claim: claim, Node: h.Spec.NodeName, Incident: h.Name})
			}
		}
	}
	slices.SortStableFunc(held, func(a, b placement.HeldVolume) int { return strings.Compare(a.Incident, b.Incident) })
	return held, nil
}

// nodesKeeping returns the Nodes to which one of the PersistentVolumes is attached exclusively.
func (r *Reconciler) nodesKeeping(ctx context.Context, volumes []string) (nodes []string, err error) {
	for _, name := range volumes {
		var attached storagev1.VolumeAttachmentList
		if err := r.Client.List(ctx, &attached, client.MatchingFields{indexed.AttachmentVolume: name}, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("list the attachments of volume %s: %w", name, err)
		}
		for i := range attached.Items {
			if a := &attached.Items[i]; isExclusive(a) {
				nodes = append(nodes, a.Spec.NodeName)
			}
		}
	}
	return nodes, nil
}

// isExclusive reports whether the API server refuses other attachments of a VolumeAttachment's volume.
func isExclusive(attachment client.Object) bool {
	marks := attachment.GetLabels()
	overridden := strings.TrimSpace(attachment.GetAnnotations()[v1alpha1.AnnotationOverride]) != ""
	return marks[v1alpha1.LabelHold] != "" && marks[v1alpha1.LabelExclusive] != "" && !overridden
}
