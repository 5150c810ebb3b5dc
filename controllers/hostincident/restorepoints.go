// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// wantedRestorePoint is a claim of a pod on the host whose app wants a restore point.
type wantedRestorePoint struct {
	v1alpha1.IncidentRestorePoint
	class string
}

func restorePointKey(p v1alpha1.IncidentRestorePoint) string { return p.Namespace + "/" + p.Claim }

// gatherRestorePoints reads how far the snapshots have come. A snapshot counts only while its pod exists: after that,
// another pod may write.
func (r *Reconciler) gatherRestorePoints(ctx context.Context, w *hostState) {
	w.restorePoints = w.wantedRestorePoints()
	journal := w.incident.Status.RestorePoints
	for i := range journal {
		p := &journal[i]
		key := restorePointKey(*p)
		now := evidence.RestorePoint{Claim: key, Within: time.Duration(p.WithinSeconds) * time.Second, State: evidence.RestorePointState(p.State), Exists: true}
		if p.State == v1alpha1.RestorePointAsked {
			now.AskedFor = max(r.Clock.Since(p.AskedAt.Time), r.Timers.KnownFor(w.incident.Name+"/snapshot/"+key))
			if _, wanted := w.restorePoints[key]; wanted {
				r.readSnapshot(ctx, p, &now)
			}
		}
		w.snapshot.RestorePoints = append(w.snapshot.RestorePoints, now)
	}
	for key, p := range w.restorePoints {
		if !slices.ContainsFunc(journal, func(j v1alpha1.IncidentRestorePoint) bool { return restorePointKey(j) == key }) {
			w.snapshot.RestorePoints = append(w.snapshot.RestorePoints, evidence.RestorePoint{Claim: key, Within: time.Duration(p.WithinSeconds) * time.Second})
		}
	}
	slices.SortFunc(w.snapshot.RestorePoints, func(a, b evidence.RestorePoint) int { return strings.Compare(a.Claim, b.Claim) })
}

// wantedRestorePoints returns the claims of the host's pods whose apps want restore points, by namespace and name.
func (w *hostState) wantedRestorePoints() map[string]wantedRestorePoint {
	out := map[string]wantedRestorePoint{}
	for _, wr := range w.snapshot.Writers {
		i := slices.IndexFunc(w.apps, func(a inventory.App) bool { return a.Key() == wr.App })
		if i < 0 || wr.Finished || wr.Removed {
			continue
		}
		asked := w.apps[i].Spec.OnHostLoss.RestorePoint
		for _, v := range wr.Volumes {
			if asked == nil {
				break
			}
			p := wantedRestorePoint{class: asked.VolumeSnapshotClassName, IncidentRestorePoint: v1alpha1.IncidentRestorePoint{
				Namespace: wr.Namespace, Claim: v.Claim, App: w.apps[i].Name, VolumeSnapshot: snapshotName(v.Claim, w.incident), WithinSeconds: asked.WithinSeconds}}
			out[restorePointKey(p.IncidentRestorePoint)] = p
		}
	}
	return out
}

// snapshotName returns the same name whichever leader takes the snapshot, and another for each incident.
func snapshotName(claim string, h *v1alpha1.HostIncident) string {
	uid, _, _ := strings.Cut(string(h.UID), "-")
	return claim + "-" + uid
}

// readSnapshot reads whether the snapshot exists and is cut. If it cannot be read, the plan waits on, up to its limit.
func (r *Reconciler) readSnapshot(ctx context.Context, p *v1alpha1.IncidentRestorePoint, now *evidence.RestorePoint) {
	s := inventory.VolumeSnapshot(p.Namespace, p.VolumeSnapshot)
	_, err := r.read(ctx, func(c context.Context) error { return r.Live.Get(c, client.ObjectKeyFromObject(s), s) })
	if err != nil {
		now.Exists = !apierrors.IsNotFound(err)
		return
	}
	if words, _, _ := unstructured.NestedString(s.Object, "status", "error", "message"); words != "" {
		p.Message = words
	}
	text, _, _ := unstructured.NestedString(s.Object, "status", "creationTime")
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		now.Cut, p.CutAt = true, &metav1.Time{Time: at}
	}
}

// takeRestorePoint journals that a snapshot is asked for, and creates it. No error of it stops the release: if the
// snapshot can never be taken, it is missed, and otherwise the next reconcile tries again.
func (r *Reconciler) takeRestorePoint(ctx context.Context, w *hostState, key string) {
	want := w.restorePoints[key]
	points := &w.incident.Status.RestorePoints
	i := slices.IndexFunc(*points, func(p v1alpha1.IncidentRestorePoint) bool { return restorePointKey(p) == key })
	if i < 0 {
		want.State, want.AskedAt = v1alpha1.RestorePointAsked, metav1.Time{Time: r.Clock.Now()}
		*points, i = append(*points, want.IncidentRestorePoint), len(*points)
	}
	if w.restorePointFailed {
		return // a slow API server must not be waited for once for each claim
	}
	s := inventory.VolumeSnapshot(want.Namespace, want.VolumeSnapshot)
	s.SetLabels(map[string]string{v1alpha1.LabelRestorePoint: want.App})
	spec := map[string]any{"source": map[string]any{"persistentVolumeClaimName": want.Claim}}
	if want.class != "" {
		spec["volumeSnapshotClassName"] = want.class
	}
	s.Object["spec"] = spec
	_, err := r.read(ctx, func(c context.Context) error { return r.Client.Create(c, s) })
	switch {
	case err == nil, apierrors.IsAlreadyExists(err): // an earlier leader may have created it
	case inventory.SnapshotsUnsupported(err):
		r.missRestorePoint(w, &(*points)[i], "the cluster has no VolumeSnapshots: install the snapshot controller and its definitions, or remove onHostLoss.restorePoint")
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsNotFound(err):
		r.missRestorePoint(w, &(*points)[i], err.Error())
	default:
		w.restorePointFailed, (*points)[i].Message = true, err.Error()
	}
}

// finishRestorePoint journals whether a snapshot was cut in time.
func (r *Reconciler) finishRestorePoint(w *hostState, s plan.Action) error {
	for i := range w.incident.Status.RestorePoints {
		p := &w.incident.Status.RestorePoints[i]
		switch {
		case restorePointKey(*p) != s.Target:
		case s.Kind == plan.KeepRestorePoint:
			p.State, p.Message = v1alpha1.RestorePointTaken, ""
			r.event(w, "Normal", "RestorePoint", "VolumeSnapshot %s/%s has claim %s as host %s left it", p.Namespace, p.VolumeSnapshot, p.Claim, w.snapshot.Host.Node)
			return nil
		default:
			r.missRestorePoint(w, p, strings.TrimSuffix(s.Because+": "+p.Message, ": "))
			return nil
		}
	}
	return errors.New("the journal has no such restore point")
}

func (r *Reconciler) missRestorePoint(w *hostState, p *v1alpha1.IncidentRestorePoint, because string) {
	p.State, p.CutAt, p.Message = v1alpha1.RestorePointMissed, nil, because
	r.event(w, "Warning", "RestorePointMissed", "there is no restore point of claim %s/%s: %s", p.Namespace, p.Claim, because)
}
