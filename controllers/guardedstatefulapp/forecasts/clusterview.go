// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/manager/recent"
)

// SharedCluster has what the forecasts of all apps need to know about all hosts. Reading it for each app would cost apps
// times hosts.
type SharedCluster struct {
	mu   sync.Mutex
	last clusterView

	plans forecast.Plans

	leaders recent.Answers[[]leaders.Wait]
	// attacherRates, attachers and sidecars are by CSI driver.
	attacherRates recent.Answers[float64]
	attachers     recent.Answers[[]forecast.Term]
	sidecars      recent.Answers[forecast.Term]
	// replicas are by host.
	replicas recent.Answers[evidence.Replicas]
	// orphans are by the UID of a pod.
	orphans recent.Answers[string]
	// addonsHosts run the controller of csi-addons.
	addonsHosts recent.Answers[[]string]
	// claimless are by host, and shortages by a host's pods.
	claimless recent.Answers[claimless]
	shortages recent.Answers[map[types.UID]string]
}

// clusterView must not be changed.
type clusterView struct {
	at    evidence.Instant
	nodes []corev1.Node
	// controlPlane has the names of its Nodes.
	controlPlane []string
	// overdue has the leases that have missed a renewal, by host.
	overdue map[string]overdueLease
	// rooms is dropped after roomsMaxAge, because it takes requests to the API server.
	rooms   *scheduling.Rooms
	roomsAt evidence.Instant
}

type overdueLease struct {
	evidence.Lease
	onPurpose bool
}

const (
	// A view is used for viewMaxAge for every full hostsPerStep hosts, so a small cluster is always read anew.
	hostsPerStep = 50
	viewMaxAge   = 500 * time.Millisecond
	roomsMaxAge  = time.Minute
)

func (c *SharedCluster) view(ctx context.Context, r *Reader) clusterView {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, now := &c.last, r.Clock.Instant()
	if v.rooms == nil || now.Sub(v.roomsAt) >= roomsMaxAge {
		v.rooms, v.roomsAt = &scheduling.Rooms{}, now
	}
	var nodes corev1.NodeList
	if now.Sub(v.at) < time.Duration(len(v.nodes)/hostsPerStep)*viewMaxAge || r.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy) != nil {
		return *v
	}
	slices.SortFunc(nodes.Items, func(a, b corev1.Node) int { return strings.Compare(a.Name, b.Name) })
	v.at, v.nodes, v.overdue = now, nodes.Items, map[string]overdueLease{}
	v.controlPlane = nil
	for i := range v.nodes {
		n := &v.nodes[i]
		if leaders.RunsControlPlane(n) {
			v.controlPlane = append(v.controlPlane, n.Name)
		}
		if r.Leases == nil {
			continue
		}
		if l := r.Leases.Lease(n.Name, true, false); l.Age > verdict.RenewalDueAfter(l) {
			v.overdue[n.Name] = overdueLease{l, n.Spec.Unschedulable || n.Annotations[v1alpha1.AnnotationMaintenance] != ""}
		}
	}
	return *v
}

// node returns the Node of a host, or nil.
func (v clusterView) node(host string) *corev1.Node {
	i, found := slices.BinarySearchFunc(v.nodes, host, func(n corev1.Node, name string) int { return strings.Compare(n.Name, name) })
	if !found {
		return nil
	}
	return &v.nodes[i]
}

// countFor returns the number of hosts, and the other hosts whose leases are late. As in an incident, it leaves out other hosts that
// are proven off.
func (v clusterView) countFor(host string, p verdict.Policy, provenOff map[string]bool) (hosts int, late []evidence.LateHost) {
	hosts = len(v.nodes)
	for name := range provenOff {
		if name != host && v.node(name) != nil {
			hosts--
		}
	}
	for name, l := range v.overdue {
		if name != host && !provenOff[name] && p.LeaseLate(l.Lease) {
			late = append(late, evidence.LateHost{Earlier: l.Age, Explained: l.onPurpose})
		}
	}
	return hosts, late
}
