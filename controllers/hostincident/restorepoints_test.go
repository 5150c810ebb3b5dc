// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const restorePointClaim = "shop/data-db-0"

// newSnapshotReconciler returns a new process at the same API server.
func newSnapshotReconciler(api client.Client) *Reconciler {
	c := observation.NewClock(clock.RealClock{})
	return &Reconciler{Client: api, Live: api, Clock: c, Timers: observation.NewTimers(c)}
}

// lostDatabase is a lost host with one pod, whose app wants a restore point. Its journal has none yet.
func lostDatabase() *hostState {
	g := v1alpha1.GuardedStatefulApp{}
	g.Namespace, g.Name = "shop", "db"
	g.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 3, WithinSeconds: 30, VolumeSnapshotClassName: "fast"}
	h := &v1alpha1.HostIncident{}
	h.Name, h.UID = "node-3-1", "3f2c91ab-0000"
	w := &hostState{incident: h, apps: []inventory.App{{GuardedStatefulApp: g}}}
	w.snapshot.Writers = []evidence.Writer{{App: "shop/db", Namespace: "shop", Name: "db-0", UID: "u", Volumes: []evidence.Volume{{Claim: "data-db-0"}}}}
	return w
}

// gatherOne returns the only restore point, as the plan sees it.
func gatherOne(t *testing.T, r *Reconciler, w *hostState) evidence.RestorePoint {
	t.Helper()
	w.snapshot.RestorePoints = nil
	r.gatherRestorePoints(t.Context(), w)
	if len(w.snapshot.RestorePoints) != 1 || w.snapshot.RestorePoints[0].Claim != restorePointClaim {
		t.Fatalf("got %+v, want one of %s", w.snapshot.RestorePoints, restorePointClaim)
	}
	return w.snapshot.RestorePoints[0]
}

func runAction(t *testing.T, r *Reconciler, w *hostState, kind plan.Kind) v1alpha1.IncidentRestorePoint {
	t.Helper()
	if err := r.runReversible(t.Context(), w, verdict.Result{}, plan.Action{Kind: kind, Target: restorePointClaim, Because: "test"}); err != nil {
		t.Fatal(err)
	}
	return w.incident.Status.RestorePoints[0]
}

// TestRestorePointSteps: a process dies before it has journalled the snapshot. The next one continues with the same.
func TestRestorePointSteps(t *testing.T) {
	api := newAPI(t)
	first, w := newSnapshotReconciler(api), lostDatabase()
	if p := gatherOne(t, first, w); !p.Awaited() || p.Exists || p.Within != 30*time.Second {
		t.Errorf("before anything was done: %+v", p)
	}
	runAction(t, first, w, plan.TakeRestorePoint)

	r, w := newSnapshotReconciler(api), lostDatabase()
	gatherOne(t, r, w)
	asked := runAction(t, r, w, plan.TakeRestorePoint)
	s := inventory.VolumeSnapshot("shop", "data-db-0-3f2c91ab")
	if err := api.Get(t.Context(), client.ObjectKeyFromObject(s), s); err != nil || asked.State != v1alpha1.RestorePointAsked || asked.VolumeSnapshot != s.GetName() {
		t.Fatalf("journal %+v, snapshot: %v", asked, err)
	}
	source, _, _ := unstructured.NestedString(s.Object, "spec", "source", "persistentVolumeClaimName")
	class, _, _ := unstructured.NestedString(s.Object, "spec", "volumeSnapshotClassName")
	if source != "data-db-0" || class != "fast" || s.GetLabels()[v1alpha1.LabelRestorePoint] != "db" {
		t.Errorf("the snapshot is %v", s.Object)
	}
	if p := gatherOne(t, r, w); !p.Awaited() || !p.Exists || p.Cut {
		t.Errorf("before the cut: %+v", p)
	}
	s.Object["status"] = map[string]any{"creationTime": "2026-01-02T03:04:05Z"}
	if err := api.Update(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if p := gatherOne(t, r, w); p.Awaited() || !p.Cut {
		t.Errorf("after the cut: %+v", p)
	}
	if kept := runAction(t, r, w, plan.KeepRestorePoint); kept.State != v1alpha1.RestorePointTaken || kept.CutAt.UTC().Format(time.TimeOnly) != "03:04:05" {
		t.Errorf("the journal has %+v", kept)
	}
	if w.snapshot.Writers = nil; gatherOne(t, r, w).Awaited() {
		t.Error("a settled restore point is awaited again after the release")
	}
}

// TestClusterWithoutSnapshots: the restore point is missed at once, and nothing waits for it.
func TestClusterWithoutSnapshots(t *testing.T) {
	api := interceptor.NewClient(newAPI(t).(client.WithWatch), interceptor.Funcs{Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
		return &meta.NoKindMatchError{GroupKind: o.GetObjectKind().GroupVersionKind().GroupKind()}
	}})
	r, w := newSnapshotReconciler(api), lostDatabase()
	gatherOne(t, r, w)
	missed := runAction(t, r, w, plan.TakeRestorePoint)
	if missed.State != v1alpha1.RestorePointMissed || !strings.Contains(missed.Message, "install the snapshot controller") || gatherOne(t, r, w).Awaited() {
		t.Errorf("the journal has %+v", missed)
	}
}
