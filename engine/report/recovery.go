// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// An incident ends when its node is back or gone, whether or not its applications serve, because they may need that node. This file
// reports on those that do not serve by then.

// AwaitsSuccessor reports whether a pod was released, and its app has not served since.
func AwaitsSuccessor(p v1alpha1.IncidentPod) bool { return p.ReleasedAt != nil && p.RecoveredAt == nil }

// ClosedUnrecovered reports whether an incident is over, and still says that an application does not serve.
func ClosedUnrecovered(status *v1alpha1.HostIncidentStatus) bool {
	return status.Step.Over() && slices.ContainsFunc(status.Conditions, func(c metav1.Condition) bool {
		return c.Type == v1alpha1.ConditionRecovered && c.Reason == v1alpha1.ReasonNoSuccessor
	})
}

// FollowsApps reports whether an incident that is over still waits for an application to serve, or for the replica that Longhorn chooses.
func FollowsApps(status *v1alpha1.HostIncidentStatus) bool {
	awaits := slices.ContainsFunc(status.Outages, Lasts) || len(status.StaleReplicas) > 0
	return ClosedUnrecovered(status) || status.Step.Over() && awaits
}

// Lasts reports whether an app is not known to serve.
func Lasts(o v1alpha1.Outage) bool {
	return o.State == v1alpha1.OutageDown || o.State == v1alpha1.OutageUnknown
}

// UpdateRecovery says in an incident that is over whether its applications have recovered. obstacle may be empty.
func UpdateRecovery(status *v1alpha1.HostIncidentStatus, obstacle string, at time.Time) {
	if status.Proof == nil {
		return
	}
	recovered := metav1.Condition{Type: v1alpha1.ConditionRecovered, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonApplicationsUp,
		Message: "step " + string(status.Step), LastTransitionTime: metav1.NewTime(at)}
	blocked := metav1.Condition{Type: v1alpha1.ConditionBlocked, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonNotBlocked,
		Message: nothingBlocks, LastTransitionTime: metav1.NewTime(at)}
	status.Outcome, status.Next, status.Steps = v1alpha1.OutcomeFailedOver, nothingToWaitFor, nil
	awaited := func(o v1alpha1.Outage) bool { return o.EndedPods || Lasts(o) }
	if slices.ContainsFunc(status.Pods, AwaitsSuccessor) || slices.ContainsFunc(status.Outages, awaited) {
		recovered.Status, recovered.Reason = metav1.ConditionFalse, v1alpha1.ReasonNoSuccessor
		recovered.Message = cmp.Or(obstacle, "a replacement pod does not serve yet")
		node := map[v1alpha1.IncidentStep]string{v1alpha1.StepClosed: "back", v1alpha1.StepRetired: "gone"}[status.Step]
		status.Outcome, status.Next = v1alpha1.OutcomeNotRecovered, "the node is "+node+", but an application does not serve: "+recovered.Message
		if at.Sub(status.Proof.EstablishedAt.Time) >= evidence.RecoveryWithin {
			blocked.Status, blocked.Reason, blocked.Message = metav1.ConditionTrue, v1alpha1.ReasonNoSuccessor, status.Next
			status.Steps = []v1alpha1.HelpStep{{Kind: v1alpha1.HelpKind(advice.DoStartSuccessor), Text: "Correct what keeps the new pod from serving, or have an administrator do so."}}
		}
	}
	tellWritesAtRisk(status)
	SetCondition(&status.Conditions, recovered)
	SetCondition(&status.Conditions, blocked)
}
