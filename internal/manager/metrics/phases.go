// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"strings"

	"k8s.io/client-go/tools/cache"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Phases returns the event handler for HostIncidents that counts phases when they end.
func (c *Collector) Phases() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(added any, initial bool) {
			// Phases that ended before this process started were already counted.
			if h, ok := added.(*v1alpha1.HostIncident); ok && !initial {
				c.count(nil, h.Status.Phases)
			}
		},
		UpdateFunc: func(before, after any) {
			b, ok := before.(*v1alpha1.HostIncident)
			if a, also := after.(*v1alpha1.HostIncident); ok && also {
				c.count(b.Status.Phases, a.Status.Phases)
			}
		},
	}
}

// count counts the phases that have ended since before. Only the leader counts, so the sum over all replicas is right.
func (c *Collector) count(before, after []v1alpha1.Phase) {
	if c.since.Load() == nil {
		return
	}
	ended := map[string]bool{}
	for _, p := range before {
		ended[p.Name] = p.DurationMillis >= 0
	}
	for _, p := range after {
		if p.DurationMillis >= 0 && !ended[p.Name] {
			step, _, _ := strings.Cut(p.Name, "-") // Fencing-2 is the second phase at the step Fencing
			c.phases.WithLabelValues(step).Observe(float64(p.DurationMillis) / 1000)
		}
	}
}
