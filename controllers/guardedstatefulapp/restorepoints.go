// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// unrecorded is the field missed of a snapshot that neither a journal nor the status knows.
const unrecorded = "no incident records whether the snapshot was cut before the next pod started"

// listRestorePoints derives the restore points in the status from the app's VolumeSnapshots, and deletes those that are
// too many. VolumeSnapshots are not cached, so they are read only if the app is known to have some, or has changed.
func (r *Reconciler) listRestorePoints(ctx context.Context, s *state) error {
	asked, listed := s.App.Spec.OnHostLoss.RestorePoint, s.App.Status.RestorePoints
	if len(listed) == 0 && (asked == nil || len(s.restorePoints) == 0 && s.App.Status.ObservedGeneration == s.App.Generation) {
		return nil
	}
	snapshots, err := r.readSnapshots(ctx, s)
	if err != nil {
		return err
	}
	kept, surplus := s.derivePoints(snapshots), []v1alpha1.RestorePoint(nil)
	if asked != nil && s.App.Spec.Mode != v1alpha1.ModeObserve { // otherwise what was taken stays
		kept, surplus = keepNewest(kept, int(asked.Keep))
	}
	for _, p := range surplus {
		o := snapshots[p.VolumeSnapshot]
		if failed := r.Client.Delete(ctx, o, client.Preconditions{UID: ptr.To(o.GetUID())}); client.IgnoreNotFound(failed) != nil {
			err = errors.Join(err, fmt.Errorf("delete VolumeSnapshot %s/%s, which is no longer kept: %w", s.App.Namespace, p.VolumeSnapshot, failed))
			kept = append(kept, p) // the next reconcile tries again
		}
	}
	if !equality.Semantic.DeepEqual(kept, listed) {
		s.App.Status.RestorePoints, s.statusChanged = kept, true
	}
	return err
}

// readSnapshots returns the VolumeSnapshots that Holdfast made for the app, by name, without those being deleted.
func (r *Reconciler) readSnapshots(ctx context.Context, s *state) (map[string]*unstructured.Unstructured, error) {
	list := storage.VolumeSnapshots()
	err := r.Live.List(ctx, list, client.InNamespace(s.App.Namespace), client.MatchingLabels{v1alpha1.LabelRestorePoint: s.App.Name})
	if err != nil && !storage.SnapshotsUnsupported(err) && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("list the VolumeSnapshots of the app: %w", err)
	}
	out := map[string]*unstructured.Unstructured{}
	for i := range list.Items {
		if o := &list.Items[i]; o.GetDeletionTimestamp() == nil {
			out[o.GetName()] = o
		}
	}
	return out, nil
}

// derivePoints returns a restore point for each snapshot that no incident waits for, by claim and the newest first. Whether
// it was cut in time is taken from the incident's journal, and from the status once that is deleted. If the last attempt for
// a claim was missed, it is listed even without a snapshot.
func (s *state) derivePoints(snapshots map[string]*unstructured.Unstructured) (out []v1alpha1.RestorePoint) {
	records := map[string]journalledPoint{}
	for _, p := range s.App.Status.RestorePoints {
		records[p.VolumeSnapshot] = journalledPoint{RestorePoint: p}
	}
	for _, p := range s.restorePoints {
		records[p.VolumeSnapshot] = p
	}
	for name, o := range snapshots {
		p, known := records[name]
		if !known {
			p.RestorePoint = unrecordedPoint(o)
		}
		p.ReadyToUse, _, _ = unstructured.NestedBool(o.Object, "status", "readyToUse")
		if !p.awaited {
			out = append(out, p.RestorePoint)
		}
	}
	for _, p := range s.restorePoints {
		newer := func(o v1alpha1.RestorePoint) bool { return o.Claim == p.Claim && newestFirst(o, p.RestorePoint) < 0 }
		last := !slices.ContainsFunc(out, newer) && !slices.ContainsFunc(s.restorePoints, func(o journalledPoint) bool { return newer(o.RestorePoint) })
		if last && !p.awaited && p.Missed != "" && snapshots[p.VolumeSnapshot] == nil {
			out = append(out, p.RestorePoint)
		}
	}
	slices.SortFunc(out, newestFirst)
	return out
}

func newestFirst(a, b v1alpha1.RestorePoint) int {
	return cmp.Or(cmp.Compare(a.Claim, b.Claim), b.At.Compare(a.At.Time), cmp.Compare(a.VolumeSnapshot, b.VolumeSnapshot))
}

// unrecordedPoint returns what a snapshot says about itself.
func unrecordedPoint(o *unstructured.Unstructured) v1alpha1.RestorePoint {
	p := v1alpha1.RestorePoint{VolumeSnapshot: o.GetName(), At: o.GetCreationTimestamp(), Missed: unrecorded}
	p.Claim, _, _ = unstructured.NestedString(o.Object, "spec", "source", "persistentVolumeClaimName")
	cut, _, _ := unstructured.NestedString(o.Object, "status", "creationTime")
	if at, err := time.Parse(time.RFC3339, cut); err == nil {
		p.At = metav1.Time{Time: at}
	}
	return p
}

// journalledPoint is a restore point in the journal of an incident.
type journalledPoint struct {
	v1alpha1.RestorePoint
	// awaited is true while the incident waits for the snapshot to be cut.
	awaited bool
}

// restorePointsOf returns the app's restore points in the journal of an incident.
func restorePointsOf(app *v1alpha1.GuardedStatefulApp, h *v1alpha1.HostIncident) (out []journalledPoint) {
	for _, p := range h.Status.RestorePoints {
		if p.Namespace != app.Namespace || p.App != app.Name {
			continue
		}
		point := v1alpha1.RestorePoint{Claim: p.Claim, VolumeSnapshot: p.VolumeSnapshot, Incident: h.Name, At: p.AskedAt}
		if p.State == v1alpha1.RestorePointTaken {
			point.At = *cmp.Or(p.CutAt, new(p.AskedAt))
		} else {
			point.Missed = cmp.Or(p.Message, "the snapshot was not cut in time")
		}
		out = append(out, journalledPoint{RestorePoint: point, awaited: p.State == v1alpha1.RestorePointAsked})
	}
	return out
}

// keepNewest divides sorted restore points. One is surplus once its claim has as many newer ones as are to be kept that
// are ready to use and were not missed. One that an incident has missed is surplus once any newer one is ready to use.
func keepNewest(points []v1alpha1.RestorePoint, keep int) (kept, surplus []v1alpha1.RestorePoint) {
	good, ready := map[string]int{}, map[string]bool{} // of the newer ones, by claim
	for _, p := range points {
		if good[p.Claim] >= max(keep, 1) || ready[p.Claim] && p.Missed != "" && p.Incident != "" {
			surplus = append(surplus, p)
			continue
		}
		kept = append(kept, p)
		ready[p.Claim] = ready[p.Claim] || p.ReadyToUse
		if p.ReadyToUse && p.Missed == "" {
			good[p.Claim]++
		}
	}
	return kept, surplus
}
