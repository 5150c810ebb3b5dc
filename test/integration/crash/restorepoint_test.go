// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	crenvtest "sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

// installSnapshots installs the real definitions of VolumeSnapshots. No controller takes any.
var installSnapshots = sync.OnceValue(func() error {
	root, err := envtest.Root()
	if err != nil {
		return err
	}
	files, err := components.SnapshotDefinitions(context.Background(), root)
	if err == nil {
		err = installCRDs(crenvtest.CRDInstallOptions{Paths: files, ErrorIfPathMissing: true})
	}
	return err
})

// newSnapshotCluster returns a cluster whose host a hangs, and whose app wants to keep one restore point.
func newSnapshotCluster(t *testing.T) (*testCluster, *managerProcess) {
	t.Helper()
	if err := installSnapshots(); err != nil {
		t.Fatal(err)
	}
	w := newCheckedCluster(t, func(g *v1alpha1.GuardedStatefulApp) {
		g.Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{Keep: 1, WithinSeconds: 20, VolumeSnapshotClassName: "fast"}
	})
	w.observe(func(o operation) {
		if o.what != "create VolumeSnapshot" || o.done {
			return
		}
		_, outOfService := findTaint(w.node("a"), v1alpha1.TaintOutOfService)
		if w.incident().Status.Proof == nil || w.bmc.Power() != fencing.PowerOff || w.originalPod() == nil || outOfService {
			t.Errorf("a snapshot is taken before the proof or after the release: power %s, %+v", w.bmc.Power(), w.incident().Status.Proof)
		}
	})
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	return w, l
}

func (w *testCluster) volumeSnapshots() []unstructured.Unstructured {
	w.t.Helper()
	list := storage.VolumeSnapshots()
	w.must(w.admin.List(w.ctx(), list, client.InNamespace(w.name)))
	return list.Items
}

func (w *testCluster) createSnapshot(name string, labels map[string]string) {
	w.t.Helper()
	s := storage.VolumeSnapshot(w.name, name)
	s.SetLabels(labels)
	s.Object["spec"] = map[string]any{"source": map[string]any{"persistentVolumeClaimName": "data-db-0"}}
	w.must(w.admin.Create(w.ctx(), s))
	w.must(w.admin.Status().Patch(w.ctx(), s, mergePatch(`{"status":{"creationTime":"2025-01-01T00:00:00Z","readyToUse":true}}`)))
}

// TestRestorePoint crashes the manager just after it has created the snapshot. The next one continues with that
// snapshot. Of the older ones, only Holdfast's is deleted.
func TestRestorePoint(t *testing.T) {
	t.Parallel()
	w, l := newSnapshotCluster(t)
	w.createSnapshot("older", map[string]string{v1alpha1.LabelRestorePoint: "db"})
	w.createSnapshot("of-a-human", nil)
	crashed := false
	w.observe(func(o operation) {
		if o.what == "create VolumeSnapshot" && o.done && !crashed {
			crashed = true
			panic(crashSignal{})
		}
	})
	for survived := true; survived; w.advanceClock(time.Second) {
		_, survived = l.reconcileHost()
	}
	l = w.startManager()
	l.reconcileApps()
	journalled := func() bool { return len(w.incident().Status.RestorePoints) == 1 }
	l.waitFor("the next manager knows of the snapshot", journalled)
	l.expectFor(2*time.Second, "the pod is not released before the snapshot is cut", func() bool { return w.originalPod() != nil })

	point := w.incident().Status.RestorePoints[0]
	s := storage.VolumeSnapshot(w.name, point.VolumeSnapshot)
	w.must(w.admin.Get(w.ctx(), client.ObjectKeyFromObject(s), s))
	if class, _, _ := unstructured.NestedString(s.Object, "spec", "volumeSnapshotClassName"); class != "fast" || len(w.volumeSnapshots()) != 3 {
		t.Errorf("the snapshot has class %q, and there are %d; want fast and 3", class, len(w.volumeSnapshots()))
	}
	w.must(w.admin.Status().Patch(w.ctx(), s, mergePatch(`{"status":{"creationTime":"2026-01-02T03:05:00Z","readyToUse":false}}`)))
	l.waitFor("the pod is released", stepIs(w, v1alpha1.StepRecovering))

	l.reconcileApps()
	if n := len(w.volumeSnapshots()); n != 3 {
		t.Errorf("%d snapshots are left before the new one is ready to use, want 3", n)
	}
	w.must(w.admin.Status().Patch(w.ctx(), s, mergePatch(`{"status":{"readyToUse":true}}`)))
	l.reconcileApps()
	listed := w.app().Status.RestorePoints
	if len(listed) != 1 || listed[0].VolumeSnapshot != s.GetName() || listed[0].Missed != "" || listed[0].At.UTC().Format(time.TimeOnly) != "03:05:00" || listed[0].Incident != w.incident().Name {
		t.Errorf("the app lists %+v\n%s", listed, w.describe())
	}
	var names []string
	for _, left := range w.volumeSnapshots() {
		names = append(names, left.GetName())
	}
	if got := strings.Join(names, " "); got != s.GetName()+" of-a-human" {
		t.Errorf("these snapshots are left: %s", got)
	}
}

// TestRestorePointIsLate: the pod is released when the time is over, and status says that there is no restore point.
func TestRestorePointIsLate(t *testing.T) {
	t.Parallel()
	w, l := newSnapshotCluster(t)
	l.waitFor("the snapshot is asked for", func() bool { return len(w.volumeSnapshots()) == 1 })
	asked := w.clock.Now()
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	if took := w.clock.Since(asked); took < 18*time.Second || took > 25*time.Second {
		t.Errorf("the release waited %s, want 20 s", took)
	}
	l.reconcileApps()
	if listed := w.app().Status.RestorePoints; len(listed) != 1 || !strings.Contains(listed[0].Missed, "not cut") || len(w.volumeSnapshots()) != 1 {
		t.Errorf("the app lists %+v", listed)
	}
}

// withoutSnapshots is a client of a cluster that has no VolumeSnapshots.
type withoutSnapshots struct{ client.Client }

func (c withoutSnapshots) Create(ctx context.Context, o client.Object, opts ...client.CreateOption) error {
	if kind := o.GetObjectKind().GroupVersionKind().GroupKind(); kind.Kind == "VolumeSnapshot" {
		return &meta.NoKindMatchError{GroupKind: kind, SearchedVersions: []string{"v1"}}
	}
	return c.Client.Create(ctx, o, opts...)
}

// TestNoSnapshotsInCluster: a cluster without VolumeSnapshots delays nothing.
func TestNoSnapshotsInCluster(t *testing.T) {
	t.Parallel()
	w, l := newSnapshotCluster(t)
	l.useClient(withoutSnapshots{l.hostReconciler.Client})
	l.waitFor("the proof is recorded", func() bool { return w.incident().Status.Proof != nil })
	proven := w.clock.Now()
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	points := w.incident().Status.RestorePoints
	if took := w.clock.Since(proven); took > 5*time.Second || len(points) != 1 || !strings.Contains(points[0].Message, "install the snapshot controller") {
		t.Errorf("the release took %s, with %+v", took, points)
	}
}
