// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
)

// machineFindings returns what the platform of the app's hosts would lose in a failover, or wait for.
func (a *Adviser) machineFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	for _, f := range s.forecasts {
		if len(f.AtRisk) > 0 {
			out = append(out, finding(v1alpha1.ReasonFenceErasesVolumes, "",
				"a fence of node %s erases %s, which may hold its local PersistentVolumes (%d, such as %s): "+
					"remove eraseLocalVolumes: Allow from the FencingProfile, or keep such volumes on other nodes", f.Host, f.Erases, len(f.AtRisk), f.AtRisk[0]))
		}
		if f.Outcome == forecast.StaysHeld && a.ownerDeletesByForce(ctx, f.Host) {
			out = append(out, finding(v1alpha1.ReasonOwnerWaitsForRelease, "",
				"%s destroys the VM of node %s only after it has deleted its pods by force, which Holdfast refuses without a proof, so both would wait "+
					"for a person: give the node a FencingProfile with the driver vsphere, and remove the obstacle that status.ifHostDies names",
				nodefacts.OpenShift, f.Host))
		}
	}
	return out
}

func (a *Adviser) ownerDeletesByForce(ctx context.Context, host string) bool {
	var node corev1.Node
	return a.Cache.Get(ctx, client.ObjectKey{Name: host}, &node, client.UnsafeDisableDeepCopy) == nil &&
		strings.HasPrefix(node.Spec.ProviderID, "vsphere://") && nodefacts.OwnerOf(&node, false).Name == nodefacts.OpenShift
}
