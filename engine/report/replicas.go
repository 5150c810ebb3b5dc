// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// This file says which writes to Longhorn volumes may be lost.

// noteWritesAtRisk keeps the first time that a plan has named, unless no fence has followed from that plan.
func noteWritesAtRisk(status *v1alpha1.HostIncidentStatus, seen *evidence.Snapshot, risk *plan.WritesAtRisk, wall WallClock) {
	mayHaveWorked := func(a v1alpha1.Attempt) bool { return a.State != v1alpha1.AttemptFailed }
	switch {
	case risk != nil && status.WritesAtRiskSince == nil:
		status.WritesAtRiskSince = new(metav1.NewTime(risk.Earliest(wall)).Rfc3339Copy())
	case risk == nil && seen.Node.Read && !seen.Node.FencedTaint && status.Proof == nil && !slices.ContainsFunc(status.Attempts, mayHaveWorked):
		status.WritesAtRiskSince = nil
	}
	tellWritesAtRisk(status)
}

func tellWritesAtRisk(status *v1alpha1.HostIncidentStatus) {
	if status.WritesAtRiskSince != nil {
		status.Next = strings.TrimSuffix(status.Next, ".") + ". " + DescribeWritesAtRisk(status)
	}
}

// DescribeWritesAtRisk is the sentence for status.writesAtRiskSince, which must be set.
func DescribeWritesAtRisk(status *v1alpha1.HostIncidentStatus) string {
	since := status.WritesAtRiskSince.UTC().Format(time.RFC3339)
	if status.VolumeSetBack {
		return "Longhorn has set a volume of the node back to an old replica, which may lack all writes since " + since + "."
	}
	return "The writes to the node's Longhorn volumes since " + since + " may be lost."
}

// maxStaleReplicas is the schema's limit.
const maxStaleReplicas = 64

// noteStaleReplicas adds to the list and takes nothing off it, because a replica that Longhorn revives no longer looks stale.
// Longhorn revives none after an incident that the node has come through without a boot.
func noteStaleReplicas(status *v1alpha1.HostIncidentStatus, d *plan.Decision) {
	if status.Step == v1alpha1.StepClosed && d.Seen.SameBoot() {
		status.StaleReplicas = nil
		return
	}
	if len(d.Seen.Longhorn.Volumes) == 0 || !d.Seen.SameBoot() {
		return
	}
	for _, name := range d.Facts().StaleReplicas() {
		if len(status.StaleReplicas) < maxStaleReplicas && !slices.Contains(status.StaleReplicas, name) {
			status.StaleReplicas = append(status.StaleReplicas, name)
		}
	}
}

// EndStaleReplicas says in an incident that is over whether Longhorn has set a volume back. failedAt is Longhorn's record of the
// replica that it has revived, and zero if there is none.
func EndStaleReplicas(status *v1alpha1.HostIncidentStatus, failedAt time.Time) {
	status.StaleReplicas = nil
	if failedAt.IsZero() {
		return
	}
	setBackTo := failedAt.Add(-evidence.FailureRecordedWithin)
	status.VolumeSetBack = true
	if status.WritesAtRiskSince == nil || setBackTo.Before(status.WritesAtRiskSince.Time) {
		status.WritesAtRiskSince = new(metav1.NewTime(setBackTo))
	}
	status.Next = nothingToWaitFor
	tellWritesAtRisk(status)
}
