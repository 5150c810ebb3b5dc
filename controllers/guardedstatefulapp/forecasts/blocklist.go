// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
)

// addBlocklist adds what Ceph's blocklist could do for a host. Its addresses are recorded only while Holdfast has the role for
// that. The Node may be nil.
func (r *Reader) addBlocklist(ctx context.Context, host *forecast.Host, all blocklist.Hosts, node *corev1.Node) {
	if node == nil {
		return
	}
	if host.Bans() {
		all = all.WithAgents(ctx, r.Cache)
		host.Storage.Mappings = all.MappingsOf(ctx, r.Cache, node, host.BootID)
	}
	record := blocklist.RecordOf(node)
	host.Storage.LiftedBy = record.LiftedBy
	if host.Storage.Clients = all.ClientsOf(host.Name, record); len(record.Clients) == 0 {
		return
	}
	host.Blocklists = !slices.ContainsFunc(host.Storage.Clients, func(c evidence.StorageClient) bool {
		return !c.CanLift || c.Shared || c.BootID != host.BootID
	})
	if slices.Contains(r.Cluster.addonsHosts.Get("", r.Clock.Instant(), leadersMaxAge, func() []string { return r.addonsHosts(ctx) }), host.Name) {
		host.CSIAddons = forecast.ControllerWait
	}
	for _, driver := range record.Controllers {
		wait := r.Cluster.sidecars.Get(driver, r.Clock.Instant(), leadersMaxAge, func() forecast.Term { return r.sidecarWait(ctx, driver) })
		if wait.Takes > host.CSIAddons.Takes {
			host.CSIAddons = wait
		}
	}
}

// addonsHosts returns the hosts that run the controller of csi-addons.
func (r *Reader) addonsHosts(ctx context.Context) (hosts []string) {
	var pods corev1.PodList
	if r.Live.List(ctx, &pods, fromItsCache(), client.MatchingLabels{"app.kubernetes.io/name": "csi-addons"}) != nil {
		return nil
	}
	for i := range pods.Items {
		hosts = append(hosts, pods.Items[i].Spec.NodeName)
	}
	return hosts
}

// usualSidecarLease is the duration that Ceph's CSI operator gives the Lease. It counts if the Lease cannot be read.
const usualSidecarLease = 137 * time.Second

func (r *Reader) sidecarWait(ctx context.Context, driver string) forecast.Term {
	var longest time.Duration
	for _, lease := range r.leasesNamed(ctx, leaders.Sanitized(driver)+"-csi-addons") {
		longest = max(longest, seconds(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)))
	}
	return forecast.SidecarWait(driver, cmp.Or(longest, usualSidecarLease))
}
