// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podcache"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// Claimless has the successors of those pods of a host that the cache leaves out.
type Claimless struct{ successors []successor }

// ReadClaimless asks the API server.
func (o OtherHosts) ReadClaimless(ctx context.Context, host string) (found Claimless, err error) {
	var pods corev1.PodList
	err = o.Live.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host})
	for i := range pods.Items {
		if p := &pods.Items[i]; !podcache.Cached(p) && getsSuccessor(p) {
			found.successors = append(found.successors, newSuccessor(p, nil))
		}
	}
	return found, err
}

// getsSuccessor reports whether somebody would create a pod again for another host.
func getsSuccessor(p *corev1.Pod) bool {
	return len(p.OwnerReferences) > 0 && !placement.TerminalPhase(p) && !storagepods.BelongsToNode(p)
}

// Shortage gives the room of the other hosts to the pods of a lost one, the highest priority first. It returns why each of those
// with claims that is left over finds none. Among equals the scheduler takes whichever comes first, which is likely to be a pod
// that waits for no volume.
func (o OtherHosts) Shortage(ctx context.Context, pods []corev1.Pod, claimless Claimless) (map[types.UID]string, error) {
	var withClaims []successor
	for i := range pods {
		p := &pods[i]
		if !podcache.Cached(p) || !getsSuccessor(p) {
			continue
		}
		workload := workloads.OfPod(ctx, o.Cache, p)
		if o.whyBound(ctx, p, workload) != "" {
			continue
		}
		switch next, err := o.successorOf(ctx, p, workload); {
		case err == nil:
			withClaims = append(withClaims, next)
		case !errors.Is(err, ErrNoVolume):
			return nil, err
		}
	}
	slices.SortFunc(withClaims, func(a, b successor) int {
		return cmp.Or(cmp.Compare(a.pod.Namespace, b.pod.Namespace), cmp.Compare(a.pod.Name, b.pod.Name))
	})
	queue := slices.Concat(claimless.successors, withClaims)
	slices.SortStableFunc(queue, func(a, b successor) int { return cmp.Compare(b.priority, a.priority) })

	arrived := map[string][]successor{}
	short := map[types.UID]string{}
	for _, next := range queue {
		host, unfit, err := o.firstFit(ctx, next, arrived)
		switch {
		case err != nil:
			return nil, err
		case host != "":
			next.drivers = o.driversOf(ctx, next.pod)
			arrived[host] = append(arrived[host], next)
		case next.pod != nil && unfit.someAreFull:
			short[next.pod.UID] = unfit.String()
		}
	}
	return short, nil
}

// driversOf returns the CSI driver of each volume of a pod, which may be nil.
func (o OtherHosts) driversOf(ctx context.Context, pod *corev1.Pod) (drivers []string) {
	if pod == nil {
		return nil
	}
	for _, v := range storage.VolumesOf(ctx, o.Cache, pod) {
		drivers = append(drivers, v.Driver)
	}
	return drivers
}
