// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
)

func TestDescribeInEnforceNamesEachActionOnce(t *testing.T) {
	got := report.DescribeInEnforce([]v1alpha1.EnforceAction{
		{Action: v1alpha1.WouldHold, Target: "shop/db-0"},
		{Action: v1alpha1.WouldKeepTraffic, Target: "shop/db-0"},
		{Action: v1alpha1.WouldHold, Target: "shop/queue-0"},
	})
	if want := "held shop/db-0 and shop/queue-0, kept shop/db-0 in traffic"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestObservedIncidentSaysWhatEnforceWouldDo(t *testing.T) {
	status := &v1alpha1.HostIncidentStatus{InEnforce: []v1alpha1.EnforceAction{{Action: v1alpha1.WouldHold, Target: "shop/db-0"}}}
	report.UpdateObserved(status, &plan.Decision{}, func(evidence.Instant) time.Time { return time.Time{} })
	const want = "nothing is done, because the apps are in mode Observe; in mode Enforce, Holdfast would have held shop/db-0"
	if status.Next != want {
		t.Errorf("status.next is %q, want %q", status.Next, want)
	}
}
