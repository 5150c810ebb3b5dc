// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// An incident closes when its node is back, because the successors may need that node. This file reports on those that do not
// serve by then.

// AwaitsSuccessor reports whether a pod was released, and its app has not served since.
func AwaitsSuccessor(p v1alpha1.IncidentPod) bool { return p.ReleasedAt != nil && p.RecoveredAt == nil }

// ClosedUnrecovered reports whether an incident is closed, and still says that an application does not serve.
func ClosedUnrecovered(status *v1alpha1.HostIncidentStatus) bool {
	return status.Step == v1alpha1.StepClosed && slices.ContainsFunc(status.Conditions, func(c metav1.Condition) bool {
		return c.Type == v1alpha1.ConditionRecovered && c.Reason == v1alpha1.ReasonNoSuccessor
	})
}

// UpdateRecovery says in a closed incident whether the applications of its released pods serve. obstacle may be empty.
func UpdateRecovery(status *v1alpha1.HostIncidentStatus, obstacle string, at time.Time) {
	c := metav1.Condition{Type: v1alpha1.ConditionRecovered, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonApplicationsUp,
		Message: "step " + string(status.Step), LastTransitionTime: metav1.NewTime(at)}
	status.Next = nothingToWaitFor
	if slices.ContainsFunc(status.Pods, AwaitsSuccessor) {
		c.Status = metav1.ConditionFalse
		c.Reason = v1alpha1.ReasonNoSuccessor
		c.Message = cmp.Or(obstacle, "a replacement pod does not pass its probes yet")
		status.Next = "the node is back, but an application does not serve: " + c.Message
	}
	SetCondition(&status.Conditions, c)
}
