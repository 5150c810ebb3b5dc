// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// takeRestorePoint journals that a snapshot is asked for, and creates it. No error of it stops the release: if the
// snapshot can never be taken, it is missed, and otherwise the next reconcile tries again.
func (r *round) takeRestorePoint(ctx context.Context, claim string) {
	want := r.state.RestorePoints[claim]
	if len(r.state.Journal.Incident().Status.RestorePoints) == 0 {
		if _, leftOut := r.state.Journal.SplitByRoom(r.state.RestorePoints); len(leftOut) > 0 {
			r.event("Warning", "RestorePointMissed", "%d claims on node %s get no restore point, because an incident takes at most %d: ask for fewer, or spread the pods",
				len(leftOut), r.state.Seen.Host.Node, journal.MaxRestorePoints)
		}
	}
	object := storage.VolumeSnapshot(want.Namespace, r.state.Journal.AskRestorePoint(want, r.reconciler.Hosts.Now()))
	if r.restorePointFailed {
		return // a slow API server must not be waited for once for each claim
	}
	object.SetLabels(map[string]string{v1alpha1.LabelRestorePoint: want.App})
	spec := map[string]any{"source": map[string]any{"persistentVolumeClaimName": want.Claim}}
	if want.VolumeSnapshotClassName != "" {
		spec["volumeSnapshotClassName"] = want.VolumeSnapshotClassName
	}
	object.Object["spec"] = spec
	miss := func(because string) {
		r.state.Journal.NoteRestorePointFailure(claim, "") // the error of an earlier try is not the reason
		r.finishRestorePoint(plan.Action{Kind: plan.MissRestorePoint, Target: claim}, because)
	}
	ctx, done := context.WithTimeout(ctx, liveread.Timeout+r.state.Seen.WriteLag)
	defer done()
	switch err := r.reconciler.Client.Create(ctx, object); {
	case err == nil, apierrors.IsAlreadyExists(err): // an earlier leader may have created it
	case storage.SnapshotsUnsupported(err):
		miss("the cluster has no VolumeSnapshots: install the snapshot controller and its definitions, or remove onHostLoss.restorePoint")
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsNotFound(err):
		miss(err.Error())
	default:
		r.restorePointFailed = true
		r.state.Journal.NoteRestorePointFailure(claim, err.Error())
	}
}

// finishRestorePoint journals whether a snapshot was cut in time.
func (r *round) finishRestorePoint(action plan.Action, because string) {
	point := r.state.Journal.FinishRestorePoint(action, because)
	if tell := r.tellerTo(r.appNamed(point.Namespace + "/" + point.App)); point.State == v1alpha1.RestorePointTaken {
		tell("Normal", "RestorePoint", "VolumeSnapshot %s/%s has claim %s as node %s left it",
			point.Namespace, point.VolumeSnapshot, point.Claim, r.state.Seen.Host.Node)
	} else {
		tell("Warning", "RestorePointMissed", "there is no restore point of claim %s/%s: %s", point.Namespace, point.Claim, point.Message)
	}
}
