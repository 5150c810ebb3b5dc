// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
)

// newSnapshotTest returns an app that keeps one restore point.
func newSnapshotTest(t *testing.T) *outcome {
	t.Helper()
	s := newTestCluster()
	s.app.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 1, WithinSeconds: 30}
	return s.reconcile(t)
}

// journalSnapshot creates an incident that has asked for a snapshot. Both are named after the hour.
func (s *outcome) journalSnapshot(hour string, state v1alpha1.RestorePointState) {
	s.t.Helper()
	at, err := time.Parse("15", hour)
	must(s.t, err)
	must(s.t, s.Create(s.t.Context(), &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: hour}, Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed,
		RestorePoints: []v1alpha1.IncidentRestorePoint{{Namespace: "shop", App: "app", Claim: "data", VolumeSnapshot: hour, State: state, AskedAt: metav1.NewTime(at.AddDate(2026, 0, 0))}}}}))
}

// takeSnapshot journals and creates a snapshot, and reconciles.
func (s *outcome) takeSnapshot(hour string, state v1alpha1.RestorePointState, ready bool) {
	s.t.Helper()
	s.journalSnapshot(hour, state)
	o := inventory.VolumeSnapshot("shop", hour)
	o.SetLabels(map[string]string{v1alpha1.LabelRestorePoint: "app"})
	o.Object["status"] = map[string]any{"readyToUse": ready}
	must(s.t, s.Create(s.t.Context(), o))
	s.reconcile()
}

// expectPoints reconciles, and fails unless the status lists these, with x for a missed one, and those snapshots exist.
func (s *outcome) expectPoints(listed, existing string) {
	s.t.Helper()
	s.reconcile()
	must(s.t, s.err)
	var points, snapshots []string
	for _, p := range s.app.Status.RestorePoints {
		points = append(points, p.VolumeSnapshot+map[bool]string{true: "x"}[p.Missed != ""])
	}
	all := inventory.VolumeSnapshots()
	must(s.t, s.List(s.t.Context(), all))
	for _, o := range all.Items {
		snapshots = append(snapshots, o.GetName())
	}
	if strings.Join(points, " ") != listed || strings.Join(snapshots, " ") != existing {
		s.t.Errorf("the status lists %v, and %v exist; want %q and %q", points, snapshots, listed, existing)
	}
}

func TestDeletedRestorePointsStayAway(t *testing.T) {
	c := newSnapshotTest(t)
	for _, hour := range []string{"01", "02", "03"} {
		c.takeSnapshot(hour, v1alpha1.RestorePointTaken, true)
	}
	c.changeSpec(func(spec *v1alpha1.GuardedStatefulAppSpec) { spec.OnHostLoss.RestorePoint.Keep = 3 })
	c.expectPoints("03", "03")
	must(t, c.Delete(t.Context(), inventory.VolumeSnapshot("shop", "03")))
	c.expectPoints("", "")
}

func TestRestorePointStaysUntilNewerIsReady(t *testing.T) {
	c := newSnapshotTest(t)
	c.takeSnapshot("01", v1alpha1.RestorePointTaken, true)
	c.takeSnapshot("02", v1alpha1.RestorePointTaken, false)
	c.expectPoints("02 01", "01 02")
	must(t, c.Patch(t.Context(), inventory.VolumeSnapshot("shop", "02"), client.RawPatch("application/merge-patch+json", []byte(`{"status":{"readyToUse":true}}`))))
	c.expectPoints("02", "02")
	c.takeSnapshot("03", v1alpha1.RestorePointAsked, true)
	c.expectPoints("02", "02 03")
}

func TestMissedRestorePointOutlivesItsIncident(t *testing.T) {
	c := newSnapshotTest(t)
	c.takeSnapshot("01", v1alpha1.RestorePointTaken, true)
	c.takeSnapshot("02", v1alpha1.RestorePointMissed, true)
	must(t, c.DeleteAllOf(t.Context(), &v1alpha1.HostIncident{}))
	c.expectPoints("02x 01", "01 02")
}

func TestLastMissedRestorePointNeedsNoSnapshot(t *testing.T) {
	c := newSnapshotTest(t)
	c.journalSnapshot("01", v1alpha1.RestorePointMissed)
	c.journalSnapshot("02", v1alpha1.RestorePointMissed)
	c.expectPoints("02x", "")
	c.takeSnapshot("03", v1alpha1.RestorePointTaken, true)
	c.expectPoints("03", "03")
}

func TestObserveDeletesNoSnapshot(t *testing.T) {
	c := newSnapshotTest(t)
	c.takeSnapshot("01", v1alpha1.RestorePointTaken, true)
	c.setMode(v1alpha1.ModeObserve)
	c.takeSnapshot("02", v1alpha1.RestorePointTaken, true)
	c.expectPoints("02 01", "01 02")
}
