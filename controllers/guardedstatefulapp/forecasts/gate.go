// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
)

// gate foresees what the scheduling gate would do with the successors of an app's pods.
type gate struct {
	app       *appstate.State
	cluster   clusterView
	others    scheduling.OtherHosts
	incidents journal.Incidents
}

// successorWaits returns [forecast.Pod.SuccessorWaits].
func (g gate) successorWaits(ctx context.Context, p *corev1.Pod) string {
	if len(g.app.Sharing.Others) == 0 || !g.app.Capable.MutatingPolicies {
		return ""
	}
	next := g.app.Sharing.Successor(p, g.app.Guarded.Workload)
	hosts := placement.Hosts{}
	for _, user := range next.OtherUsers {
		if n := g.cluster.node(user.Pod.Spec.NodeName); n != nil {
			hosts[n.Name] = scheduling.PlacementHost(n, g.incidents)
		}
	}
	decision := next.Decide(hosts)
	for name, host := range hosts {
		if decision.Host == "" || host.Label != decision.Host {
			continue
		}
		g.others.Nodes = []corev1.Node{*g.cluster.node(name)}
		if why, _ := g.others.WhyNone(ctx, p, g.app.Guarded.Workload); why != "" { // see Forecast for the error
			return "for the node on which its volumes are in use: " + why + next.ShareRemedy(hosts)
		}
	}
	return decision.WaitReason
}
