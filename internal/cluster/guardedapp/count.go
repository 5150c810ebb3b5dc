// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Count sums up the workloads of these apps, and those without an app.
func Count(apps []v1alpha1.GuardedStatefulApp, withoutApp []v1alpha1.Unguarded) (n v1alpha1.WorkloadCounts) {
	for _, left := range withoutApp {
		n.Unguarded += left.Workloads
	}
	for i := range apps {
		app := &apps[i]
		switch {
		case !hasOwnWorkload(app):
			continue
		case Guards(app):
			n.Guarded++
		case Observes(app):
			n.Observed++
		default:
			n.Unguarded++
		}
		if WouldFailOver(app) {
			n.WouldFailOver++
		}
		if app.Status.DownSince != nil {
			n.Down++
		}
	}
	return n
}

func hasOwnWorkload(app *v1alpha1.GuardedStatefulApp) bool {
	accepted := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionAccepted)
	if accepted == nil {
		return true
	}
	return accepted.Reason != v1alpha1.ReasonWorkloadMissing && accepted.Reason != v1alpha1.ReasonWorkloadTaken
}

// WouldFailOver reports whether Holdfast would move each pod of an app off a node that died now.
func WouldFailOver(app *v1alpha1.GuardedStatefulApp) bool {
	f := app.Status.IfHostDies
	return f != nil && f.Outcome == v1alpha1.OutcomeMoves && app.Spec.Mode != v1alpha1.ModeObserve && Guards(app)
}
