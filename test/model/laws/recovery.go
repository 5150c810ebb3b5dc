// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// recoveryToldWithin is how long the status may take to say that the applications have recovered. A new leader or a slow device
// may delay a look.
const recoveryToldWithin = allowance

// checkRecovery is the law of the status: an incident says "recovered" only if its applications serve at that moment, and says so
// soon after they do.
func (c *comparison) checkRecovery() {
	w := c.with
	untold := false
	for _, h := range w.Incidents {
		if h.Spec.NodeName != w.Host.Name {
			continue
		}
		if !h.Status.Step.Over() && h.Spec.BootID == w.Host.Node.BootID && h.Status.Proof == nil {
			c.concerned[h.Name] = w.appsOnHost()
		}
		if h.Status.Proof == nil {
			continue
		}
		says := h.Status.Step == v1alpha1.StepResolved || meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionRecovered)
		down := w.firstDown(c.concerned[h.Name])
		if says && !c.recovered[h.Name] && down != "" {
			c.breaks("incident %s says that its applications have recovered, and %s does not serve", h.Name, down)
		}
		c.recovered[h.Name] = c.recovered[h.Name] || says
		waitsForApps := h.Status.Step == v1alpha1.StepRecovering && len(w.Pods) == 0 || report.ClosedUnrecovered(&h.Status) && !w.Journal.Open()
		// Only the Node shows that the proof still stands, so without it the step waits, and the outages have to tell.
		says = says || w.Host.NodeUnread && len(h.Status.Outages) > 0 && !slices.ContainsFunc(h.Status.Outages, report.Lasts)
		untold = untold || !says && waitsForApps && down == "" && w.ListsReadable() && len(w.Last.Plan.Failing) == 0
	}
	if !untold {
		c.untoldSince = w.Now
	} else if w.Now-max(c.untoldSince, c.lastEvent) > recoveryToldWithin {
		c.breaks("the applications serve, and their incident does not say so")
	}
}

// appsOnHost returns the guarded apps that have a pod or a volume there, and want a successor for it. It asks only the world.
func (w *run) appsOnHost() (apps []string) {
	for _, p := range w.Workloads {
		attached := slices.ContainsFunc(w.Attached, func(a evidence.Attachment) bool { return a.App == p.App && !a.Ending })
		if !p.Unguarded && p.Controller != world.Job && (attached || slices.Contains(w.Pods, p) && !p.Gone()) {
			apps = append(apps, p.App)
		}
	}
	return apps
}

func (w *run) firstDown(apps []string) string {
	for _, app := range apps {
		if !w.Serves(app) {
			return app
		}
	}
	return ""
}
