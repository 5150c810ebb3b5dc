// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// ownDeviceFindings leaves out a pod whose template names its node, because that pod has no failover to lose.
func (a *Adviser) ownDeviceFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	for _, p := range s.LivePods() {
		device := scheduling.OwnDevice(p, s.Guarded.Workload)
		if device != "" && workloads.NodeOfTemplate(ctx, a.Cache, p) == "" {
			out = append(out, finding(v1alpha1.ReasonDeviceOnOneHost, "",
				"a pod mounts the device %s, which other nodes may lack, so Holdfast does not count on another node for it: "+
					"label the nodes that have the device, and select them with a nodeSelector in the pod template", device))
		}
	}
	return out
}

// directoryFindings leaves out a pod that can run on no other node, because it keeps its directory.
func (s *subject) directoryFindings() (out []v1alpha1.Finding) {
	for _, p := range s.LivePods() {
		f, hasForecast := s.forecasts[p.UID]
		if directory := podfacts.WrittenDirectory(p); directory != "" && hasForecast && f.HasOtherHost() {
			out = append(out, finding(v1alpha1.ReasonDirectoryOnOneHost, "",
				"a pod may write to the directory %s of its node, and finds other files there after a failover: "+
					"move the data to a claim, mount the directory read-only, or select that one node with a nodeSelector", directory))
		}
	}
	return out
}
