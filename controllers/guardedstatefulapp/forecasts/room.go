// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
)

// claimlessMaxAge is long, because each host with an app takes a request.
const claimlessMaxAge = 10 * time.Minute

// claimless is the answer to that request.
type claimless struct {
	scheduling.Claimless
	err error
}

var podsSeed = maphash.MakeSeed()

// shortageOn returns why pods of a host would find no room, by their UIDs. All its apps share the answer, until a pod with a claim
// comes or goes, or the rooms are read again.
func (r *Reader) shortageOn(ctx context.Context, host string, cluster clusterView, others scheduling.OtherHosts) map[types.UID]string {
	var pods corev1.PodList
	if r.Cache.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host}, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	var sum uint64
	for i := range pods.Items {
		sum += maphash.Comparable(podsSeed, pods.Items[i].UID)
	}
	now := r.Clock.Instant()
	return r.Cluster.shortages.Get(fmt.Sprint(host, sum, cluster.roomsAt), now, roomsMaxAge, func() map[types.UID]string {
		rest := r.Cluster.claimless.Get(host, now, claimlessMaxAge, func() claimless {
			found, err := others.ReadClaimless(ctx, host)
			return claimless{found, err}
		})
		if rest.err != nil {
			r.Cluster.claimless.Forget(host)
		}
		short, err := others.Shortage(ctx, pods.Items, rest.Claimless)
		if err := errors.Join(rest.err, err); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot read the pods that share the room of other nodes, so the forecast leaves them out", "node", host)
		}
		return short
	})
}
