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
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// newSnapshotTest returns an app that keeps one restore point.
func newSnapshotTest(t *testing.T) *apptest.Outcome {
	t.Helper()
	s := apptest.NewCluster()
	s.App.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 1, WithinSeconds: 30}
	return s.Reconcile(t)
}

// journalSnapshot creates an incident that has asked for a snapshot. Both are named after the hour.
func journalSnapshot(s *apptest.Outcome, hour string, state v1alpha1.RestorePointState) {
	s.T.Helper()
	at, err := time.Parse("15", hour)
	apptest.Must(s.T, err)
	apptest.Must(s.T, s.Create(s.T.Context(), &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: hour}, Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed,
		RestorePoints: []v1alpha1.IncidentRestorePoint{{Namespace: "shop", App: "app", Claim: "data", VolumeSnapshot: hour, State: state, AskedAt: metav1.NewTime(at.AddDate(2026, 0, 0))}}}}))
}

// takeSnapshot journals and creates a snapshot, and reconciles.
func takeSnapshot(s *apptest.Outcome, hour string, state v1alpha1.RestorePointState, ready bool) {
	s.T.Helper()
	journalSnapshot(s, hour, state)
	o := storage.VolumeSnapshot("shop", hour)
	o.SetLabels(map[string]string{v1alpha1.LabelRestorePoint: "app"})
	o.Object["status"] = map[string]any{"readyToUse": ready}
	apptest.Must(s.T, s.Create(s.T.Context(), o))
	s.Reconcile()
}

// expectPoints reconciles, and fails unless the status lists these, with x for a missed one, and those snapshots exist.
func expectPoints(s *apptest.Outcome, listed, existing string) {
	s.T.Helper()
	s.Reconcile()
	apptest.Must(s.T, s.Err)
	var points, snapshots []string
	for _, p := range s.App.Status.RestorePoints {
		points = append(points, p.VolumeSnapshot+map[bool]string{true: "x"}[p.Missed != ""])
	}
	all := storage.VolumeSnapshots()
	apptest.Must(s.T, s.List(s.T.Context(), all))
	for _, o := range all.Items {
		snapshots = append(snapshots, o.GetName())
	}
	if strings.Join(points, " ") != listed || strings.Join(snapshots, " ") != existing {
		s.T.Errorf("the status lists %v, and %v exist; want %q and %q", points, snapshots, listed, existing)
	}
}

func TestDeletedRestorePointsStayAway(t *testing.T) {
	c := newSnapshotTest(t)
	for _, hour := range []string{"01", "02", "03"} {
		takeSnapshot(c, hour, v1alpha1.RestorePointTaken, true)
	}
	changeSpec(c, func(spec *v1alpha1.GuardedStatefulAppSpec) { spec.OnHostLoss.RestorePoint.Keep = 3 })
	expectPoints(c, "03", "03")
	apptest.Must(t, c.Delete(t.Context(), storage.VolumeSnapshot("shop", "03")))
	expectPoints(c, "", "")
}

func TestRestorePointStaysUntilNewerIsReady(t *testing.T) {
	c := newSnapshotTest(t)
	takeSnapshot(c, "01", v1alpha1.RestorePointTaken, true)
	takeSnapshot(c, "02", v1alpha1.RestorePointTaken, false)
	expectPoints(c, "02 01", "01 02")
	apptest.Must(t, c.Patch(t.Context(), storage.VolumeSnapshot("shop", "02"), client.RawPatch("application/merge-patch+json", []byte(`{"status":{"readyToUse":true}}`))))
	expectPoints(c, "02", "02")
	takeSnapshot(c, "03", v1alpha1.RestorePointAsked, true)
	expectPoints(c, "02", "02 03")
}

func TestMissedRestorePointOutlivesItsIncident(t *testing.T) {
	c := newSnapshotTest(t)
	takeSnapshot(c, "01", v1alpha1.RestorePointTaken, true)
	takeSnapshot(c, "02", v1alpha1.RestorePointMissed, true)
	apptest.Must(t, c.DeleteAllOf(t.Context(), &v1alpha1.HostIncident{}))
	expectPoints(c, "02x 01", "01 02")
}

func TestLastMissedRestorePointNeedsNoSnapshot(t *testing.T) {
	c := newSnapshotTest(t)
	journalSnapshot(c, "01", v1alpha1.RestorePointMissed)
	journalSnapshot(c, "02", v1alpha1.RestorePointMissed)
	expectPoints(c, "02x", "")
	takeSnapshot(c, "03", v1alpha1.RestorePointTaken, true)
	expectPoints(c, "03", "03")
}

func TestObserveDeletesNoSnapshot(t *testing.T) {
	c := newSnapshotTest(t)
	takeSnapshot(c, "01", v1alpha1.RestorePointTaken, true)
	setMode(c, v1alpha1.ModeObserve)
	takeSnapshot(c, "02", v1alpha1.RestorePointTaken, true)
	expectPoints(c, "02 01", "01 02")
}
