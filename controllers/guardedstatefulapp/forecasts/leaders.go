// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts

import (
	"context"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// leadersMaxAge is how long all apps share what is known of the control plane's Leases.
const leadersMaxAge = time.Minute

// leaderWaits returns the waits for the control plane's standbys after the loss of a host. Any of its members may lead by then.
func (r *Reader) leaderWaits(ctx context.Context, host *corev1.Node) []leaders.Wait {
	if !leaders.RunsControlPlane(host) {
		return nil
	}
	return r.Cluster.leaders.Get("", r.Clock.Instant(), leadersMaxAge, func() []leaders.Wait {
		return leaders.Waits(ctx, r.Live, func(lease types.NamespacedName) bool {
			may, _ := leaders.MayEnd(ctx, r.Reviews, lease)
			return may
		})
	})
}

// needsAttacher reports whether the next pod waits for a CSI attacher. Nothing tells where one runs that elects no leader, nor how
// long it takes to start elsewhere.
func (r *Reader) needsAttacher(ctx context.Context, volumes []evidence.Volume) bool {
	return slices.ContainsFunc(volumes, func(v evidence.Volume) bool {
		return v.Driver != "" && storage.DriverAttaches(ctx, r.Cache, v.Driver)
	})
}

// attacherQueue returns [forecast.Pod.Attacher]. It counts the volumes that no app guards too, because they move as well.
func (r *Reader) attacherQueue(ctx context.Context, host string, volumes []evidence.Volume) (longest forecast.Term) {
	var attached storagev1.VolumeAttachmentList
	if r.Cache.List(ctx, &attached, client.MatchingFields{indexed.AttachmentNode: host}, client.UnsafeDisableDeepCopy) != nil {
		return longest
	}
	counts := map[string]int{}
	for i := range attached.Items {
		counts[attached.Items[i].Spec.Attacher]++
	}
	for _, v := range volumes {
		if !forecast.AttacherHasQueue(counts[v.Driver]) {
			continue
		}
		rate := r.Cluster.attacherRates.Get(v.Driver, r.Clock.Instant(), leadersMaxAge, func() float64 {
			return leaders.AttacherRate(ctx, r.Live, r.leasesNamed(ctx, leaders.AttacherPrefix+leaders.Sanitized(v.Driver)))
		})
		if queue := forecast.AttacherQueue(v.Driver, counts[v.Driver], rate); queue.Takes > longest.Takes {
			longest = queue
		}
	}
	return longest
}

// attacherWaits returns the waits for the Leases of the volumes' CSI attachers, where Holdfast may not end them.
func (r *Reader) attacherWaits(ctx context.Context, volumes []evidence.Volume) (waits []forecast.Term) {
	for _, v := range volumes {
		if v.Driver != "" {
			waits = append(waits, r.Cluster.attachers.Get(v.Driver, r.Clock.Instant(), leadersMaxAge, func() []forecast.Term { return r.attacherWait(ctx, v.Driver) })...)
		}
	}
	return waits
}

func (r *Reader) attacherWait(ctx context.Context, driver string) (waits []forecast.Term) {
	for _, lease := range r.leasesNamed(ctx, leaders.AttacherPrefix+leaders.Sanitized(driver)) {
		if may, err := leaders.May(ctx, r.Reviews, "delete", client.ObjectKeyFromObject(&lease)); err == nil && !may {
			waits = append(waits, forecast.Term{Setting: "the Lease of the attacher of driver " + driver,
				Takes: seconds(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)), ShortenedBy: leaders.CSIRole})
		}
	}
	return waits
}

// fromItsCache lets the API server answer a list without etcd.
func fromItsCache() client.ListOption {
	return &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
}

// leasesNamed returns the Leases of that name in all namespaces, or none if they cannot be read.
func (r *Reader) leasesNamed(ctx context.Context, name string) []coordinationv1.Lease {
	var leases coordinationv1.LeaseList
	if r.Live.List(ctx, &leases, fromItsCache(), client.MatchingFields{"metadata.name": name}) != nil {
		return nil
	}
	return leases.Items
}
