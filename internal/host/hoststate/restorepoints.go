// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// gatherRestorePoints finds the claims of the host's pods whose apps want restore points, and reads how far their snapshots
// have come.
func (l *look) gatherRestorePoints(ctx context.Context) {
	l.RestorePoints = map[string]journal.WantedRestorePoint{}
	for _, writer := range l.Seen.Writers {
		i := slices.IndexFunc(l.Apps, func(a guardedapp.App) bool { return a.Key() == writer.App })
		if i < 0 || writer.Finished || writer.Removed || l.Apps[i].Spec.OnHostLoss.RestorePoint == nil {
			continue
		}
		for _, v := range writer.Volumes {
			app := &l.Apps[i]
			want := journal.WantedRestorePoint{Namespace: writer.Namespace, Claim: v.Claim, App: app.Name,
				TakeRestorePoint: *app.Spec.OnHostLoss.RestorePoint}
			if !v.Inline {
				l.RestorePoints[want.Key()] = want
			}
		}
	}
	ctx, done := context.WithTimeout(ctx, liveread.Timeout) // for all together, because the other apps of the host wait too
	defer done()
	read := func(p v1alpha1.IncidentRestorePoint) journal.VolumeSnapshot { return readSnapshot(ctx, l.Live, p) }
	l.Seen.RestorePoints, l.Seen.Asked.RestorePoints = l.Journal.RestorePoints(l.RestorePoints, read, l.Now()), true
}

func readSnapshot(ctx context.Context, api client.Reader, point v1alpha1.IncidentRestorePoint) (seen journal.VolumeSnapshot) {
	object := storage.VolumeSnapshot(point.Namespace, point.VolumeSnapshot)
	if _, err := request(ctx, func(c context.Context) error { return api.Get(c, client.ObjectKeyFromObject(object), object) }); err != nil {
		return journal.VolumeSnapshot{Missing: apierrors.IsNotFound(err)}
	}
	failure, _, _ := unstructured.NestedString(object.Object, "status", "error", "message")
	seen.Failure = foreign.Text(failure)
	cut, _, _ := unstructured.NestedString(object.Object, "status", "creationTime")
	seen.CutAt, _ = time.Parse(time.RFC3339, cut) // it is zero until the snapshot has that field
	return seen
}
