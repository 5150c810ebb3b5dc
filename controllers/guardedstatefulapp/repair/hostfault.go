// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package repair

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// hostEvidence gathers what speaks for and against the host of a pod of the app that has failed for this long.
func (r *Repairer) hostEvidence(ctx context.Context, pod *corev1.Pod, failsFor time.Duration, app string) (apprepair.HostEvidence, error) {
	host := pod.Spec.NodeName
	others := r.Prober.Compare(host, storage.DriversOf(ctx, r.Client, pod), failsFor)
	delete(others.FailHere, app)
	out := apprepair.HostEvidence{FailHere: slices.Sorted(maps.Values(others.FailHere)), FailsElsewhere: others.FailsElsewhere,
		WellElsewhere: others.WellElsewhere}
	if report := r.Agents.Reports(host).OwnReport; report.Heard && r.Clock.Instant().Sub(report.NotBefore) <= evidence.AgentAnswerMaxAge {
		out.StorageStuck = report.Storage == evidence.HealthDead
	}
	var pods corev1.PodList
	if err := r.Client.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host}, client.UnsafeDisableDeepCopy); err != nil {
		return out, err
	}
	for i := range pods.Items {
		if s, is := appstate.CannotEnd(ctx, r.Client, &pods.Items[i], r.Clock.Now()); is {
			out.Stuck = max(out.Stuck, s.What) // the same one in any order of the list
		}
	}
	return out, r.addOtherMoves(ctx, r.Client, &out, otherMoves{host: host, app: app, since: r.Clock.Now().Add(-failsFor)})
}

// maxTurn is how long other apps wait for a move. Its own time limit is no bound, because its app chooses that.
const maxTurn = 5 * time.Minute

// otherMoves selects the moves from a host by all apps but one that had not ended at a time.
type otherMoves struct {
	host, app string
	since     time.Time
}

// addOtherMoves adds how those moves have ended.
func (r *Repairer) addOtherMoves(ctx context.Context, from client.Reader, to *apprepair.HostEvidence, which otherMoves) error {
	var apps v1alpha1.GuardedStatefulAppList
	if err := from.List(ctx, &apps, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("list the repairs of other apps: %w", err)
	}
	for i := range apps.Items {
		other := &apps.Items[i]
		for _, move := range other.Status.Repairs {
			if appstate.Key(other) == which.app || move.Host != which.host || move.HostFault == "" ||
				move.EndedAt != nil && move.EndedAt.Time.Before(which.since) {
				continue
			}
			switch pod := other.Namespace + "/" + move.Pod; apprepair.State(move.State) {
			case apprepair.Intended, apprepair.Evicted:
				if r.Clock.Since(move.BeganAt.Time) < maxTurn {
					to.Moving = pod
				}
			case apprepair.Verified:
				to.Moved = pod
			case apprepair.Failed:
				if arrived(other, move) {
					to.NotCured = pod
				}
			}
		}
	}
	return nil
}

// arrived reports whether the successor of a moved pod has another host. A move that failed before that, as for a refused
// write or a deleted workload, does not show that the other hosts fail too.
func arrived(app *v1alpha1.GuardedStatefulApp, move v1alpha1.AppRepair) bool {
	moved := func(claim string) bool { return slices.Contains(move.Claims, claim) }
	return slices.ContainsFunc(app.Status.Members, func(m v1alpha1.Member) bool {
		return m.Host != "" && m.Host != move.Host && slices.ContainsFunc(m.Claims, moved)
	})
}
