// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
)

// clusterHosts has what all reconciles share about the hosts of the cluster. In a large cluster it may be slightly old,
// because going through all hosts is too expensive for every reconcile.
type clusterHosts struct {
	mu sync.Mutex
	// hosts has the names of all Nodes.
	hosts []string
	// offOnPurpose has those that are cordoned or in maintenance.
	offOnPurpose map[string]bool
	listedAt     evidence.Instant
	// hostCount is the number of hosts that are not proven to be off. leaseSummary summarizes their Leases.
	hostCount    int
	provenOff    map[string]bool
	leaseSummary memory.LeaseSummary
	summarizedAt evidence.Instant
	// leasesReadAt is when the Leases of all hosts were last read live.
	leasesReadAt evidence.Instant
}

// These are the maximum ages in a cluster of 50 hosts. They grow in steps of 50 hosts. In a smaller cluster everything
// is read for each reconcile.
const (
	hostsMaxAge   = 20 * time.Millisecond
	summaryMaxAge = 10 * time.Millisecond
	leasesMaxAge  = 10 * time.Millisecond
)

// due reports whether data that was read at the given instant must be read again. c.mu must be held.
func (c *clusterHosts) due(read, now evidence.Instant, every time.Duration) bool {
	return read == 0 || now.Sub(read) >= time.Duration(len(c.hosts)/50)*every
}

func (l *look) gatherCluster(ctx context.Context) {
	now, host := l.Clock.Instant(), l.Seen.Host.Node
	l.Seen.Cluster = l.memory.View(host, now)
	c := &l.Seen.Cluster
	c.APISilent, c.ObserverAge = l.api.SilentFor(), now.Sub(l.createdAt)
	l.gatherOtherLeases(ctx)
	l.countPins(ctx)
	if own := l.Leases.Lease(l.OwnHost, true, false); own.Moved && l.OwnHost != host {
		c.OwnHostNotBefore = own.NotBefore
	}
	if l.Policy.LeaseLate(l.Seen.Lease) {
		c.ObserverRebooted = l.Prober.RebootedSinceHeard(host)
		c.ObserverCameLate = l.Prober.CameLate(host)
		c.ReachesOtherKubelet = c.ObserverCameLate && l.Prober.ReachesKubeletBeside(host)
		c.Reboots = slices.DeleteFunc(slices.Clone(l.Leases.Reboots()), l.Incidents.CausedReboot)
	}
	if l.Node != nil && nodefacts.MayRunEtcd(l.Node) {
		c.ControlPlane = l.controlPlane(ctx)
	}
}

// gatherOtherLeases counts the hosts whose leases are late, and finds the latest write of another host.
func (l *look) gatherOtherLeases(ctx context.Context) {
	shared, cluster, host := &l.clusterHosts, &l.Seen.Cluster, l.Seen.Host.Node
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if err := l.updateClusterHosts(ctx, l.Policy.LeaseLate); err != nil {
		return
	}
	l.Seen.Asked.Cluster = true
	others := l.Leases.LateBeside(host, shared.leaseSummary, shared.offOnPurpose, l.Clock.Instant())
	isLate := l.Node != nil && !shared.provenOff[host] && l.Policy.LeaseLate(l.Leases.Lease(host, true, false))
	cluster.CountLate(shared.hostCount, others, isLate)
	if isLate {
		cluster.NameAbsent(others, slices.Collect(maps.Keys(shared.provenOff))...)
	}
	cluster.OtherHostSeen, cluster.OtherHostNotBefore = shared.leaseSummary.OtherHostWrote(host, l.OwnHost)
}

// controlPlane counts the hosts that run etcd. If the Nodes cannot be listed, this one counts as the only one.
func (l *look) controlPlane(ctx context.Context) evidence.ControlPlane {
	var nodes corev1.NodeList
	if err := l.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return evidence.ControlPlane{Members: 1}
	}
	return nodefacts.ControlPlaneOf(l.Node, nodes.Items, func(host string) bool {
		return l.Incidents.InForce(host) || l.Policy.LeaseLate(l.Leases.Lease(host, true, false))
	})
}

// updateClusterHosts updates the shared data where it is too old. r.clusterHosts.mu must be held.
func (r *Reader) updateClusterHosts(ctx context.Context, late func(evidence.Lease) bool) error {
	shared, now := &r.clusterHosts, r.Clock.Instant()
	if shared.due(shared.listedAt, now, hostsMaxAge) {
		var nodes corev1.NodeList
		if err := r.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
		shared.hosts, shared.offOnPurpose, shared.listedAt = make([]string, 0, len(nodes.Items)), map[string]bool{}, now
		for i := range nodes.Items {
			n := &nodes.Items[i]
			shared.hosts = append(shared.hosts, n.Name)
			if n.Spec.Unschedulable || n.Annotations[v1alpha1.AnnotationMaintenance] != "" {
				shared.offOnPurpose[n.Name] = true
			}
		}
	}
	if !shared.due(shared.summarizedAt, now, summaryMaxAge) {
		return nil
	}
	shared.provenOff = r.provenLost(ctx)
	names := make([]string, 0, len(shared.hosts))
	for _, name := range shared.hosts {
		if !shared.provenOff[name] {
			names = append(names, name)
		}
	}
	shared.hostCount, shared.leaseSummary, shared.summarizedAt = len(names), r.Leases.Summarize(names, late, now), now
	return nil
}

// provenLost returns the hosts that are proven to be off.
func (r *Reader) provenLost(ctx context.Context) map[string]bool {
	incidents, err := history.List(ctx, r.Cache)
	if err != nil {
		return nil // the hosts then count as late, which is the safe error
	}
	return journal.ProvenOff(incidents)
}

// readAllLeases reads the Leases of all hosts live, unless that was just done. Whether other hosts renew theirs is
// evidence too, and only a live read shows that a renewal had not happened yet.
func (l *look) readAllLeases(ctx context.Context) {
	var list coordinationv1.LeaseList
	if _, err := request(ctx, func(c context.Context) error {
		return l.from.List(c, &list, client.InNamespace(corev1.NamespaceNodeLease), client.UnsafeDisableDeepCopy)
	}); err != nil {
		return
	}
	for i := range list.Items {
		l.Leases.ObserveLease(&list.Items[i], l.startedAt, true)
	}
}

// countPins counts the pins of the other hosts, if this one has a held pod.
func (l *look) countPins(ctx context.Context) {
	if !slices.ContainsFunc(l.Seen.Writers, func(w evidence.Writer) bool { return w.HeldBy != "" }) {
		return
	}
	var pinned corev1.PodList
	_ = l.Cache.List(ctx, &pinned, client.MatchingFields{indexed.PodPin: l.LeaseHolder}, client.UnsafeDisableDeepCopy) // the next look counts again
	for i := range pinned.Items {
		switch host := pinned.Items[i].Spec.NodeName; {
		case host < l.Seen.Host.Node:
			l.Seen.Cluster.PinsBefore++
		case host > l.Seen.Host.Node:
			l.Seen.Cluster.PinsAfter++
		}
	}
}

// allLeasesAreDue reports whether the caller is the one to read all Leases now.
func (r *Reader) allLeasesAreDue() bool {
	r.clusterHosts.mu.Lock()
	defer r.clusterHosts.mu.Unlock()
	now := r.Clock.Instant()
	due := r.clusterHosts.due(r.clusterHosts.leasesReadAt, now, leasesMaxAge)
	if due {
		r.clusterHosts.leasesReadAt = now
	}
	return due
}
