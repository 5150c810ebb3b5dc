// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file keeps what an incident was about, when its verdict has long been another.

// causes are ordered by how much they explain.
var causes = []v1alpha1.IncidentCause{v1alpha1.CauseUnknown, v1alpha1.CauseKubeletDown, v1alpha1.CauseRuntimeDown, v1alpha1.CausePodCannotEnd,
	v1alpha1.CauseHung, v1alpha1.CauseSilent, v1alpha1.CauseUnresponsive, v1alpha1.CauseIsolated, v1alpha1.CauseReboot, v1alpha1.CausePowerLoss,
	v1alpha1.CauseMachineGone, v1alpha1.CauseShutdown, v1alpha1.CauseSleep, v1alpha1.CauseKubeletCrashes}

// causeSettlesIn is for how long a better explanation replaces the first. What follows later is probably somebody's repair.
const causeSettlesIn = 2 * time.Minute

// noteCause leaves out what Holdfast's own commands have caused. It gives no cause to an incident that is older than the field.
func noteCause(status *v1alpha1.HostIncidentStatus, d *plan.Decision) {
	j := &d.Seen.Journal
	if status.LastReportAt == nil && status.Cause == "" && j.Age < causeSettlesIn && !d.Seen.Lease.RenewedAt.IsZero() {
		status.LastReportAt = new(metav1.NewTime(d.Seen.Lease.RenewedAt).Rfc3339Copy())
	}
	noteNextReport(status, d)
	commanded := j.Reboot.Method != "" || slices.ContainsFunc(j.Attempts, func(a evidence.Attempt) bool { return a.PowerBefore == evidence.PowerOn })
	settled := j.Age >= causeSettlesIn && status.Cause != v1alpha1.CauseUnknown
	if now := presentCause(d); !commanded && !settled && slices.Index(causes, now) > slices.Index(causes, status.Cause) {
		status.Cause = now
	}
}

// noteNextReport keeps the first renewal that follows a late Lease. The incident may end much later.
func noteNextReport(status *v1alpha1.HostIncidentStatus, d *plan.Decision) {
	lease := d.Seen.Lease
	renewal := metav1.NewTime(lease.RenewedAt).Rfc3339Copy()
	switch {
	case status.LastReportAt == nil || !lease.Read:
	case d.Found.Policy.LeaseLate(lease):
		status.NextReportAt = nil
	case status.NextReportAt == nil && lease.Moved && status.LastReportAt.Before(&renewal):
		status.NextReportAt = &renewal
	}
}

var causeByVerdict = map[verdict.Class]v1alpha1.IncidentCause{verdict.KubeletDown: v1alpha1.CauseKubeletDown, verdict.RuntimeDown: v1alpha1.CauseRuntimeDown,
	verdict.Hung: v1alpha1.CauseHung, verdict.Isolated: v1alpha1.CauseIsolated, verdict.Silent: v1alpha1.CauseSilent}

func presentCause(d *plan.Decision) v1alpha1.IncidentCause {
	seen, found := &d.Seen, &d.Found
	isOff := func(p evidence.Power) bool {
		return p.CoversHost && !p.Detaches && slices.Contains(found.ReadsOff, p.Method)
	}
	isOn := func(p evidence.Power) bool { return p.CoversHost && !p.Detaches && p.SaysOn() }
	switch {
	case seen.KubeletMayCrash() && found.Class != verdict.Healthy:
		return v1alpha1.CauseKubeletCrashes
	case seen.Sleep().Announced:
		return v1alpha1.CauseSleep
	case seen.Shutdown().Announced:
		return v1alpha1.CauseShutdown
	case found.MachineGone:
		return v1alpha1.CauseMachineGone
	case slices.ContainsFunc(seen.Power, isOff):
		return v1alpha1.CausePowerLoss
	case seen.Node.Exists() && !seen.SameBoot() && !seen.Journal.ProofRecorded:
		return v1alpha1.CauseReboot
	case found.Class == verdict.Silent && slices.ContainsFunc(seen.Power, isOn):
		return v1alpha1.CauseUnresponsive
	case found.Rule() == verdict.RulePodCannotEnd:
		return v1alpha1.CausePodCannotEnd
	default:
		return cmp.Or(causeByVerdict[found.Class], v1alpha1.CauseUnknown)
	}
}

func outcomeWithoutProof(d *plan.Decision) v1alpha1.IncidentOutcome {
	if d.Found.Class == verdict.Healthy || d.Found.Class == verdict.AppDown {
		return v1alpha1.OutcomeNodeReturned
	}
	return v1alpha1.OutcomePodsLeft
}
