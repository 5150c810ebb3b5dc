// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// reasonDisplaced is the reason of the event about a pod that is deleted because it gets no host and is in the way.
const reasonDisplaced = "Displaced"

// displace deletes the unscheduled pods that have kept another pod from starting for too long, and reports whether the state is
// outdated by that. That pod goes on waiting until a later reconcile sees the deletion.
func (r *Reconciler) displace(ctx context.Context, s *state) (outdated bool) {
	pods := slices.Concat(s.waiting, s.constrained)
	slices.SortFunc(pods, byAge) // a successor is young, so every pod gets its turn
	for _, w := range pods {
		waiting := s.waitingPod(w)
		found := waiting.Displaces(s.hosts)
		overdue := w.note.track(found, s.readAt)
		takesTurn := found.NeedsTurn && len(overdue) > 0
		keepsTurn := w.note.hasTurn && waiting.Decide(s.hosts).Admitted
		w.note.hasTurn = takesTurn || keepsTurn
		if takesTurn {
			// The admission is recorded first. A StatefulSet's next pod would otherwise start without the gate again.
			s.updateAdmission(w)
			if w.newlyAdmitted || s.delayLeft(w) > 0 {
				continue
			}
		}
		outdated = r.deleteInTheWay(ctx, s, w, overdue) || outdated
	}
	return outdated
}

// track notes since when each pod is in the way, and returns those that have been for too long.
func (n *note) track(found placement.Displacement, now evidence.Instant) (overdue []*corev1.Pod) {
	before := n.inTheWay
	n.inTheWay = map[types.UID]evidence.Instant{}
	for _, p := range found.Pods {
		since, known := before[p.UID]
		if !known {
			since = now
		}
		n.inTheWay[p.UID] = since
		if now.Sub(since) >= found.After {
			overdue = append(overdue, p)
		}
	}
	return overdue
}

func (r *Reconciler) deleteInTheWay(ctx context.Context, s *state, w *gatedPod, pods []*corev1.Pod) (outdated bool) {
	why := "it gets no node, and keeps pod " + w.pod.Name + " from starting"
	for _, p := range pods {
		if w.note.write.pauses(s.readAt) {
			break
		}
		err := r.deleteUnscheduled(ctx, w, p, why)
		if err == nil {
			r.event(&gatedPod{pod: p, app: w.app}, reasonDisplaced, "deleted, because "+why)
		}
		outdated = outdated || client.IgnoreNotFound(err) == nil
	}
	return outdated
}
