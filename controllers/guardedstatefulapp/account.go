// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/forecasts"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file tells an app's owner of its incident. The incident's own texts may name other tenants, so the account is composed
// from the app's own objects. It quotes only the incident's first step, which names nobody.

// account is what an app says of its current incident. It is zero without one.
type account struct {
	incident *v1alpha1.HostIncident
	text     string
	// blockedBy is the reason for which the incident needs a person, if the app waits for that.
	blockedBy string
}

func (r *Reconciler) accountOf(ctx context.Context, s *state) account {
	h := s.CurrentIncident()
	if h == nil {
		return account{}
	}
	told := account{incident: h}
	var waits bool
	told.text, waits = r.describeOutage(ctx, s, h)
	if c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked); waits && c != nil && c.Status == metav1.ConditionTrue {
		told.blockedBy = c.Reason
		told.text += ". A person is needed (" + c.Reason + ")"
	}
	if waits && len(h.Status.Steps) > 0 {
		told.text += ". " + h.Status.Steps[0].Text
	} else {
		told.text += "."
	}
	told.text += " More: kubectl describe hostincident " + h.Name
	return told
}

// describeOutage says whether the app is down, and why. waits is false if the incident only waits for other apps.
func (r *Reconciler) describeOutage(ctx context.Context, s *state, h *v1alpha1.HostIncident) (text string, waits bool) {
	node := h.Spec.NodeName
	if meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionProofRefuted) {
		return "two pods may write to one volume: " + node + advice.LivesAfterProof, true
	}
	cause := advice.StateOf(node, h.Status.Verdict)
	if h.Status.Proof == nil && r.Prober.CrashingKubelet(node) != "" {
		cause = node + advice.KubeletCrashes
	}
	for _, e := range h.Status.Evidence {
		if e.Source == report.SourceMaintenance {
			cause += ", and is in maintenance " + e.Reading
		}
	}
	loss, awaited := journal.AwaitedLoss(h, s.Guarded.Key())
	released, down := loss.Pods, "a pod is down: "
	if !awaited || len(released) == 0 && len(s.HeldVolumes) > 0 {
		return s.describePodsOn(h) + cause, true
	}
	if len(released) > 0 {
		down = "pod " + released[0] + " is down: "
	}
	if attached := s.Guarded.StillAttachedTo(ctx, r.Client, node); attached != "" {
		return down + attached, true
	}
	obstacle := cmp.Or(s.notStarted, s.Guarded.SuccessorObstacle(ctx, r.Client, released, nil), "its replacement does not serve yet")
	if slices.ContainsFunc(s.App.Status.Members, func(m v1alpha1.Member) bool { return m.Warning != "" }) {
		obstacle += ". Its newest Warning is in status.members"
	}
	return down + cause + ", and " + obstacle, h.Status.Step != v1alpha1.StepReleasing
}

// describePodsOn begins a sentence with the state of the worst pod on the incident's node.
func (s *state) describePodsOn(h *v1alpha1.HostIncident) string {
	isDead := h.Status.Verdict == verdict.Silent.String() || h.Status.Verdict == verdict.Lost.String()
	for _, health := range []evidence.Serving{evidence.ServingNo, evidence.ServingUnread, evidence.ServingYes} {
		i := slices.IndexFunc(s.App.Status.Members, func(m v1alpha1.Member) bool { return m.Host == h.Spec.NodeName && m.Healthy == health.String() })
		if i < 0 {
			continue
		}
		switch pod := "pod " + s.App.Status.Members[i].Pod; {
		case health == evidence.ServingNo && isDead:
			return pod + " is down: "
		case health == evidence.ServingNo:
			return pod + " fails its probes: "
		case health == evidence.ServingYes && !isDead:
			return pod + " passes its probes, but "
		default:
			return pod + " may be down: "
		}
	}
	return "a volume of the app cannot leave its node: "
}

// setBlocked sets the conditions that say why the app's open incident waits.
func (a account) setBlocked(namespace string, set setter) {
	if a.blockedBy != "" {
		set(v1alpha1.ConditionBlocked, metav1.ConditionTrue, a.blockedBy, a.text)
	} else {
		set(v1alpha1.ConditionBlocked, metav1.ConditionFalse, v1alpha1.ReasonNoneNeeded, "no incident of the app needs a person")
	}
	if a.blockedBy == v1alpha1.ReasonAwaitingApproval {
		set(v1alpha1.ConditionApprovalRequired, metav1.ConditionTrue, a.blockedBy, cmp.Or(appsAskingFor(a.incident, "onHostLoss.approval", namespace), a.text))
	} else {
		set(v1alpha1.ConditionApprovalRequired, metav1.ConditionFalse, v1alpha1.ReasonNoneNeeded, "no incident of the app waits for approval")
	}
	if a.blockedBy == v1alpha1.ReasonBudgetSpent {
		set(v1alpha1.ConditionBudgetExhausted, metav1.ConditionTrue, a.blockedBy, a.text)
	} else {
		set(v1alpha1.ConditionBudgetExhausted, metav1.ConditionFalse, v1alpha1.ReasonWithinBudget, "no incident of the app waits for the fence budget")
	}
}

// appsAskingFor returns a message that names the apps which require a setting on this host. It may be another app than
// this one.
func appsAskingFor(h *v1alpha1.HostIncident, setting, namespace string) string {
	for _, d := range h.Status.Settings {
		if d.Setting == setting {
			return fmt.Sprintf("%s is %s for %s, required by %s", setting, d.Value, h.Spec.NodeName, forecasts.NameNeighbours(d.By, namespace))
		}
	}
	return ""
}
