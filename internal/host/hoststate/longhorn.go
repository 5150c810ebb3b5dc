// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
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

// setBackMaxAge is the time between two readings of Longhorn for an incident that is over.
const setBackMaxAge = 5 * time.Second

// setBackTo returns [journal.Recovery.SetBackTo].
func (r *Reader) setBackTo(ctx context.Context, closed *v1alpha1.HostIncident) time.Time {
	if len(closed.Status.StaleReplicas) == 0 {
		return time.Time{}
	}
	return r.setBacks.Get(closed.Name, r.Clock.Instant(), setBackMaxAge, func() time.Time {
		at, err := longhorn.Reader{Cache: r.Cache, Live: r.Live}.SetBackTo(ctx, closed.Spec.NodeName, closed.Status.StaleReplicas)
		if err != nil {
			logf.FromContext(ctx).Error(err, "Cannot tell whether Longhorn has set a volume back, retrying", "incident", closed.Name)
		}
		return at
	})
}
