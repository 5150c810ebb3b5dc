// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

func TestEveryVerdictHasAdvice(t *testing.T) {
	for class := verdict.Healthy; class <= verdict.Unknown; class++ {
		if meanings[class.String()] == "" || byVerdict[class.String()] == nil {
			t.Errorf("verdict %s has no meaning or no advice", class)
		}
	}
}

func TestEveryBlockReasonHasAdvice(t *testing.T) {
	for _, reason := range plan.BlockReasons() {
		if byReason[string(reason)] == nil {
			t.Errorf("reason %s has no advice", reason)
		}
	}
}

func TestAdviceNamesModeThatForbidsMoving(t *testing.T) {
	h := &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Verdict: "Silent", Settings: []v1alpha1.DecidedSetting{{Setting: "mode", Value: "Shadow", By: []string{"shop/a"}}}}}
	advice := Advice(&cluster.State{}, h)
	if want := "shop/a has mode Shadow, so its pods are not moved, and the node is not switched off while it has power: set Enforce to allow that"; advice[len(advice)-1] != want {
		t.Errorf("got %q, want %q at the end", advice, want)
	}
	h.Status.Proof = &v1alpha1.Proof{Strength: v1alpha1.ProofGone}
	if advice := strings.Join(Advice(&cluster.State{}, h), "\n"); strings.Contains(advice, "Shadow") {
		t.Errorf("for a machine that is gone, the advice is:\n%s", advice)
	}
}

func TestAdviceLeavesHostOnIfProbeMayBeWrong(t *testing.T) {
	h := &v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: "node-3"}}
	wrongProbe := evidence.Snapshot{Apps: []evidence.App{{Pod: "shop/db-0", Asked: 1}}}
	report.UpdateStatus(&h.Status, wrongProbe, verdict.Result{Class: verdict.Hung}, plan.Plan{}, func(evidence.Instant) time.Time { return time.Time{} })
	if advice := strings.Join(Advice(&cluster.State{}, h), "\n"); !strings.HasPrefix(advice, "leave node-3 on until you have checked") || strings.Contains(advice, "Fence") {
		t.Errorf("the advice is:\n%s", advice)
	}
}

func TestAdviceIsToWaitForWatchdog(t *testing.T) {
	h := &v1alpha1.HostIncident{}
	report.UpdateStatus(&h.Status, evidence.Snapshot{}, verdict.Result{Class: verdict.Silent, WatchdogProofAt: 1}, plan.Plan{}, func(evidence.Instant) time.Time { return time.Time{} })
	if advice := Advice(&cluster.State{}, h); !strings.HasPrefix(advice[0], "wait until the time above") {
		t.Errorf("next is %q, and the advice is %q", h.Status.Next, advice)
	}
}

func TestAdviceLeavesHostInMaintenanceAlone(t *testing.T) {
	h := &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Verdict: "Silent", Evidence: []v1alpha1.EvidenceRecord{{Source: report.SourceMaintenance}}}}
	if advice := strings.Join(Advice(&cluster.State{}, h), "\n"); !strings.Contains(advice, "end the maintenance") || strings.Contains(advice, "switch") {
		t.Errorf("the advice is:\n%s", advice)
	}
}

func TestUnknownReasonHasAdvice(t *testing.T) {
	h := &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Conditions: []metav1.Condition{{Type: v1alpha1.ConditionBlocked, Status: metav1.ConditionTrue, Reason: "New"}}}}
	if len(Advice(&cluster.State{}, h)) == 0 {
		t.Error("there is no advice for a reason of a newer manager")
	}
}
