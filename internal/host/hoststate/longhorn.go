// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// gatherLonghorn reads the replicas of the host's Longhorn volumes, guarded or not, and finds its instance managers.
func (l *look) gatherLonghorn(ctx context.Context) {
	l.Seen.Asked.Longhorn = true
	if l.Seen.Journal.ProofRecorded || !l.Seen.Listed {
		return
	}
	found := &l.Seen.Longhorn
	found.Replicas = l.Journal.Memory().Replicas.Get(l.startedAt, l.Unsent, func() evidence.Replicas {
		ctx, done := context.WithTimeout(ctx, 2*liveread.Timeout)
		defer done()
		return longhorn.Reader{Cache: l.Cache, Live: l.Live}.Replicas(ctx, l.Seen.Host.Node, l.Attached)
	})
	found.AddLeases(func(host string) evidence.Lease { return l.Leases.Lease(host, true, false) })
	for i := range l.allPods {
		// A tenant may give the label to any pod.
		if p := &l.allPods[i]; p.Namespace == found.Namespace && p.Labels[longhorn.LabelComponent] == longhorn.InstanceManager {
			found.Servers = append(found.Servers, evidence.StoragePod{Name: p.Namespace + "/" + p.Name,
				Stays: !storagepods.EvictedWithoutKubelet(p), Terminating: p.DeletionTimestamp != nil})
		}
	}
}
