// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/forecasts"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// setEnforceable tells a rule whether it may enforce an app. Package guardrule acts on the condition.
func (s *state) setEnforceable(set setter) {
	if !guardedapp.AwaitsEnforce(&s.App) {
		meta.RemoveStatusCondition(&s.App.Status.Conditions, v1alpha1.ConditionEnforceable)
		return
	}
	switch harms := s.harms(); {
	case len(harms) > 0:
		set(v1alpha1.ConditionEnforceable, metav1.ConditionFalse, v1alpha1.ReasonWouldHarm, strings.Join(harms, ". "))
	case !s.hasForecasts():
		set(v1alpha1.ConditionEnforceable, metav1.ConditionUnknown, v1alpha1.ReasonNotJudged, "no pod has a node and a forecast yet")
	case !s.writesKnown:
		set(v1alpha1.ConditionEnforceable, metav1.ConditionUnknown, v1alpha1.ReasonNotJudged, "the writes of a failover are being tried as dry runs")
	default:
		set(v1alpha1.ConditionEnforceable, metav1.ConditionTrue, v1alpha1.ReasonHarmless, "mode Enforce would harm neither the workload nor its neighbours")
	}
}

// hasForecasts reports whether a pod has a node, and each such pod a forecast.
func (s *state) hasForecasts() bool {
	lacksOne := func(p *corev1.Pod) bool {
		_, has := s.forecasts[p.UID]
		return p.Spec.NodeName != "" && !has
	}
	return len(s.forecasts) > 0 && !slices.ContainsFunc(s.LivePods(), lacksOne)
}

// harms says what mode Enforce would make worse, and what to change. A command comes last, so that it can be copied.
func (s *state) harms() (harms []string) {
	if s.refused != nil && s.refused.reason != v1alpha1.ReasonWorkloadMissing {
		return []string{s.refused.message}
	}
	var withCommand []string
	for _, f := range s.findings {
		switch isHarm := f.BlocksPods || f.Reason == v1alpha1.ReasonStorageFailoverRefused; {
		case isHarm && f.Fix != "":
			withCommand = append(withCommand, f.WithFix())
		case isHarm:
			harms = append(harms, f.Message)
		}
	}
	for _, p := range s.LivePods() {
		if harm := s.forecastHarm(p.Name, s.forecasts[p.UID]); harm != "" {
			harms = append(harms, harm)
			break // the others are in status.members
		}
	}
	return append(harms, withCommand...)
}

func (s *state) forecastHarm(pod string, f forecasts.Pod) string {
	switch {
	case f.Outcome == forecast.StaysHeld:
		ifDies, _ := f.Status(s.App.Namespace)
		return "if the node of pod " + pod + " died, " + ifDies.Message
	case len(f.Worsens) > 0:
		return "beside pod " + pod + ", the loss of node " + f.Host + " would end worse for " + forecasts.NameNeighbours(f.Worsens, s.App.Namespace) +
			": give both the same onHostLoss settings and the same kind of storage, or keep them on different nodes"
	default:
		return ""
	}
}
