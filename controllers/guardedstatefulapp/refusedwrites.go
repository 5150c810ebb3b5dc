// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/advice"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun"
)

// refuseWithoutTaints refuses an app that would begin to hold pods where no Node can be tainted, because they could never be
// released. An app that guards already keeps its guard. Without a definite answer, an app stays as it is.
func (r *Reconciler) refuseWithoutTaints(ctx context.Context, s *state) {
	if s.refused != nil || hasFinalizer(&s.App) || s.App.Spec.Mode == v1alpha1.ModeObserve || s.App.DeletionTimestamp != nil {
		return
	}
	var message string
	switch refused, known := r.DryRuns.TaintRefusedEverywhere(ctx); {
	case refused != nil:
		message = "Holdfast can taint no Node, so it could never release a pod that it holds, and guards nothing until it can; " +
			advice.OnRefusal(*refused)
	case !known && dryrun.HasRefusal(&s.App) && meta.IsStatusConditionFalse(s.App.Status.Conditions, v1alpha1.ConditionAccepted):
		message = meta.FindStatusCondition(s.App.Status.Conditions, v1alpha1.ConditionAccepted).Message
	default:
		return
	}
	s.refused = &refusal{v1alpha1.ReasonPreflightFailed, message}
	s.findings = append(s.findings, v1alpha1.Finding{Reason: v1alpha1.ReasonWriteRefused, Message: message})
}

// keptForecast is what an earlier leader has said about a pod.
type keptForecast struct{ ifDies, ifDark *v1alpha1.Forecast }

// keepRefusals keeps what an earlier leader has said about refused writes, so that a change of leader ends no alert.
func (s *state) keepRefusals() {
	s.findings = slices.DeleteFunc(s.findings, func(f v1alpha1.Finding) bool { return f.Reason == v1alpha1.ReasonWriteRefused })
	for _, f := range s.App.Status.Findings {
		if f.Reason == v1alpha1.ReasonWriteRefused {
			s.findings = append(s.findings, f)
		}
	}
	s.keptForecasts = map[string]keptForecast{}
	for _, m := range s.App.Status.Members {
		if m.IfHostDies != nil && m.IfHostDies.Reason == v1alpha1.ReasonWriteRefused {
			s.keptForecasts[m.PodUID] = keptForecast{m.IfHostDies, m.IfHostGoesDark}
		}
	}
}
