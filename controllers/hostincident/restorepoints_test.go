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
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

const restorePointClaim = "shop/data"

// lostDatabase is the API server of a lost host with one pod, whose app wants a restore point. Its journal has none yet.
func lostDatabase(t *testing.T) client.Client {
	t.Helper()
	objects := fixtures.GuardedPod()
	app := objects[0].(*v1alpha1.GuardedStatefulApp)
	app.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 3, WithinSeconds: 30, VolumeSnapshotClassName: "fast"}
	incident := &v1alpha1.HostIncident{}
	incident.Name, incident.UID, incident.Spec.NodeName = "h-1", "3f2c91ab-0000", "h"
	return fakeapi.New(t, append(objects, incident)...)
}

// newProcess returns a round of a new process at the same API server.
func newProcess(api client.Client) *round {
	return newIdleReconciler(api, api, clock.RealClock{}).roundFor(nil)
}

// gatherOne stores the journal, reads the host again, and returns the only restore point as the plan sees it.
func gatherOne(t *testing.T, r *round) evidence.RestorePoint {
	t.Helper()
	if r.state != nil {
		must(t, r.reconciler.Client.Update(t.Context(), r.state.Journal.Incident()))
	}
	r.state = r.reconciler.Hosts.Fresh(t.Context(), "h")
	if len(r.state.Seen.RestorePoints) != 1 || r.state.Seen.RestorePoints[0].Claim != restorePointClaim {
		t.Fatalf("got %+v, want one of %s", r.state.Seen.RestorePoints, restorePointClaim)
	}
	return r.state.Seen.RestorePoints[0]
}

func runAction(t *testing.T, r *round, kind plan.Kind) v1alpha1.IncidentRestorePoint {
	t.Helper()
	must(t, r.run(t.Context(), plan.Action{Kind: kind, Target: restorePointClaim}))
	return r.state.Journal.Incident().Status.RestorePoints[0]
}

// TestRestorePointSteps: a process dies before it has journalled the snapshot. The next one continues with the same.
func TestRestorePointSteps(t *testing.T) {
	api := lostDatabase(t)
	first := newProcess(api)
	if p := gatherOne(t, first); !p.Awaited() || p.Exists || p.Within != 30*time.Second {
		t.Errorf("before anything was done: %+v", p)
	}
	runAction(t, first, plan.TakeRestorePoint)

	r := newProcess(api)
	gatherOne(t, r)
	asked := runAction(t, r, plan.TakeRestorePoint)
	s := storage.VolumeSnapshot("shop", "data-3f2c91ab")
	if err := api.Get(t.Context(), client.ObjectKeyFromObject(s), s); err != nil ||
		asked.State != v1alpha1.RestorePointAsked || asked.VolumeSnapshot != s.GetName() {
		t.Fatalf("journal %+v, snapshot: %v", asked, err)
	}
	source, _, _ := unstructured.NestedString(s.Object, "spec", "source", "persistentVolumeClaimName")
	class, _, _ := unstructured.NestedString(s.Object, "spec", "volumeSnapshotClassName")
	if source != "data" || class != "fast" || s.GetLabels()[v1alpha1.LabelRestorePoint] != "db" {
		t.Errorf("the snapshot is %v", s.Object)
	}
	if p := gatherOne(t, r); !p.Awaited() || !p.Exists || p.Cut {
		t.Errorf("before the cut: %+v", p)
	}
	s.Object["status"] = map[string]any{"creationTime": "2026-01-02T03:04:05Z"}
	if err := api.Update(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if p := gatherOne(t, r); p.Awaited() || !p.Cut {
		t.Errorf("after the cut: %+v", p)
	}
	if kept := runAction(t, r, plan.KeepRestorePoint); kept.State != v1alpha1.RestorePointTaken ||
		kept.CutAt.UTC().Format(time.TimeOnly) != "03:04:05" {
		t.Errorf("the journal has %+v", kept)
	}
	must(t, api.Delete(t.Context(), r.state.Pods["p1"]))
	if gatherOne(t, r).Awaited() {
		t.Error("a settled restore point is awaited again after the release")
	}
}

// TestClusterWithoutSnapshots: the restore point is missed at once, and nothing waits for it.
func TestClusterWithoutSnapshots(t *testing.T) {
	api := interceptor.NewClient(lostDatabase(t).(client.WithWatch),
		interceptor.Funcs{Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			return &meta.NoKindMatchError{GroupKind: o.GetObjectKind().GroupVersionKind().GroupKind()}
		}})
	r := newProcess(api)
	gatherOne(t, r)
	missed := runAction(t, r, plan.TakeRestorePoint)
	if missed.State != v1alpha1.RestorePointMissed || !strings.Contains(missed.Message, "install the snapshot controller") ||
		gatherOne(t, r).Awaited() {
		t.Errorf("the journal has %+v", missed)
	}
}
