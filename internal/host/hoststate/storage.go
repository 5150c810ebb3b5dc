// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"maps"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

// storageWithin limits the reads of gatherStorage. They only make a failover faster, so they may not hold it up.
const storageWithin = time.Second

// storagePodsMaxAge is how long all hosts share the list of the storage's daemons.
const storagePodsMaxAge = 15 * time.Second

// gatherStorage reads what the storage may wait for.
func (l *look) gatherStorage(ctx context.Context) {
	ctx, done := context.WithTimeout(ctx, storageWithin)
	defer done()
	l.Journal.AddWaits(&l.Seen, l.Policy, func() journal.Inspection { return l.inspectHost(ctx) }, l.Now())
	if l.Seen.LongAwaitsStorage() {
		l.Seen.Storage.KeptAway = l.storagePods.Get("", l.Clock.Instant(), storagePodsMaxAge, func() storagepods.Survey {
			return storagepods.Find(ctx, l.Cache, l.Live)
		}).KeptAway(l.Incidents.InForce)
	}
}

// inspectHost looks for pods on the host that lead, or whose driver bans the host by itself.
func (l *look) inspectHost(ctx context.Context) (found journal.Inspection) {
	pods, err := l.AllPodsOn(ctx, l.Seen.Host.Node)
	if l.Leaders = map[string]*coordinationv1.Lease{}; err == nil {
		err = l.gatherLeaders(ctx, pods)
	}
	if err != nil {
		logf.FromContext(ctx).Error(err, "Cannot find the Leases that the host holds; they expire by themselves")
		found.Incomplete = true
	}
	if i := slices.IndexFunc(pods, storagepods.BansByItself); i >= 0 {
		found.BanningPlugin = pods[i].Namespace + "/" + pods[i].Name
	}
	for _, name := range slices.Sorted(maps.Keys(l.Leaders)) {
		if leaders.OfControlPlane(client.ObjectKeyFromObject(l.Leaders[name])) {
			found.ControlPlaneLeaders = append(found.ControlPlaneLeaders, name)
		} else {
			found.Leaders = append(found.Leaders, name)
		}
	}
	return found
}

// AllPodsOn lists the pods of a host live and whole. The cache lacks most of them.
func (r *Reader) AllPodsOn(ctx context.Context, host string) ([]corev1.Pod, error) {
	var pods corev1.PodList
	err := r.Live.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host})
	return pods.Items, err
}
