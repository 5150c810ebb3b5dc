// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/kubeevents"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// whyNotStarted says why a pod of the app is missing or has never started, or returns "". The usual waits of a new pod count only
// after a failover whose incident has closed, because no open incident then shows that the app is still down.
func (r *Reconciler) whyNotStarted(ctx context.Context, s *state) string {
	var failed kubeevents.FailedCreates
	if s.Guarded.LacksPods() {
		failed = r.recentFailedCreates(ctx, s.App.Namespace)
	}
	var lost []string
	for _, h := range s.allIncidents {
		loss, awaited := journal.AwaitedLoss(h, s.Guarded.Key())
		if awaited && report.ClosedUnrecovered(&h.Status) {
			return cmp.Or(s.Guarded.SuccessorObstacle(ctx, r.Client, loss.Pods, failed), s.Guarded.NotServing(guardedapp.AnyHost, anyAnswer))
		}
		lost = append(lost, loss.Pods...)
	}
	return s.Guarded.StartFailure(ctx, r.Client, lost, failed)
}

func (r *Reconciler) recentFailedCreates(ctx context.Context, namespace string) kubeevents.FailedCreates {
	return r.failedCreates.Get(namespace, r.Clock.Instant(), kubeevents.FailedCreatesMaxAge, func() kubeevents.FailedCreates {
		return kubeevents.ReadFailedCreates(ctx, r.Live, namespace)
	})
}

// lateAfter is how long a successor may take before its Events are read.
const lateAfter = 20 * time.Second

// lateWarnings returns the newest Warning of each successor that is not Ready. They stand in a field of their own and in no
// sentence, so that they reach neither the incident nor a support bundle.
func (r *Reconciler) lateWarnings(ctx context.Context, s *state) map[types.UID]string {
	if !s.awaitsRecovery() {
		return nil
	}
	warnings := map[types.UID]string{}
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		if p.Spec.NodeName == "" || placement.TerminalPhase(p) || podfacts.ConditionTrue(p, corev1.PodReady) {
			continue
		}
		if warnings[p.UID] = ""; r.Clock.Now().Sub(p.CreationTimestamp.Time) >= lateAfter {
			warnings[p.UID] = r.warnings.Get(string(p.UID), r.Clock.Instant(), kubeevents.WarningMaxAge, func() string { return kubeevents.NewestWarning(ctx, r.Live, p) })
		}
	}
	return warnings
}

// anyAnswer leaves the probes to the condition's own words.
func anyAnswer(*corev1.Pod) evidence.Serving { return evidence.ServingYes }

// awaitsRecovery reports whether an incident has released a pod of the app, which has not recovered since.
func (s *state) awaitsRecovery() bool {
	for _, h := range s.allIncidents {
		if h.InForce() || report.ClosedUnrecovered(&h.Status) {
			if _, awaited := journal.AwaitedLoss(h, s.Guarded.Key()); awaited {
				return true
			}
		}
	}
	return false
}
