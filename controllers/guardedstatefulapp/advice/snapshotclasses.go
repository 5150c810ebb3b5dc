// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// defaultSnapshotClass is the annotation of a driver's default VolumeSnapshotClass.
const defaultSnapshotClass = "snapshot.storage.kubernetes.io/is-default-class"

type snapshotClass struct {
	name, driver string
	isDefault    bool
}

// snapshotClasses is the result of one reading of the cluster's classes.
type snapshotClasses struct {
	all []snapshotClass
	err error
}

// snapshotClassFindings returns why a restore point that the app asks for could not be taken. Classes that cannot be read
// give no finding.
func (a *Adviser) snapshotClassFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	asked := s.App.Spec.OnHostLoss.RestorePoint
	if asked == nil {
		return nil
	}
	add := func(problem string) {
		out = append(out, finding(v1alpha1.ReasonSnapshotClassMissing, "",
			"a failover would take no restore point %s, or remove spec.onHostLoss.restorePoint", problem))
	}
	read := a.Shared.snapshotClasses.Get("", a.Clock.Instant(), answerMaxAge, func() (read snapshotClasses) {
		read.all, read.err = a.readSnapshotClasses(ctx)
		return read
	})
	classes, err := read.all, read.err
	if storage.SnapshotsUnsupported(err) || apierrors.IsNotFound(err) {
		add("because the cluster has no VolumeSnapshotClasses: install the snapshot controller with its definitions")
	}
	if err != nil {
		return out
	}
	for claim := range s.Guarded.Claims {
		switch pv, err := storage.VolumeOf(ctx, a.Cache, s.App.Namespace, claim); {
		case err != nil: // not bound yet
		case pv.Spec.CSI == nil: // Kubernetes' snapshot controller does not translate in-tree volumes
			add("of claim " + claim + " because its volume has no CSI driver: move the data to one that has")
		default:
			if problem := classProblem(classes, asked.VolumeSnapshotClassName, pv.Spec.CSI.Driver); problem != "" {
				add("because " + problem)
			}
		}
	}
	return out
}

// classProblem says why the snapshot controller would find no class for a volume of the driver, with the remedy. An
// empty name stands for the default class.
func classProblem(classes []snapshotClass, name, driver string) string {
	const field = "spec.onHostLoss.restorePoint.volumeSnapshotClassName"
	fitting := slices.DeleteFunc(slices.Clone(classes), func(c snapshotClass) bool {
		return c.driver != driver || c.name != name && (name != "" || !c.isDefault)
	})
	switch {
	case len(fitting) == 1:
		return ""
	case name != "":
		return fmt.Sprintf("driver %s has no VolumeSnapshotClass %s: create it, correct %s", driver, name, field)
	case len(fitting) == 0:
		return fmt.Sprintf("driver %s has no default VolumeSnapshotClass: give one the annotation %s=true, name one in %s", driver,
			defaultSnapshotClass, field)
	default:
		return fmt.Sprintf("driver %s has %d default VolumeSnapshotClasses: leave the annotation %s on one, name one in %s", driver,
			len(fitting), defaultSnapshotClass, field)
	}
}

func (a *Adviser) readSnapshotClasses(ctx context.Context) (out []snapshotClass, err error) {
	list := storage.VolumeSnapshots()
	list.SetKind("VolumeSnapshotClassList")
	err = a.Live.List(ctx, list)
	for _, o := range list.Items {
		driver, _, _ := unstructured.NestedString(o.Object, "driver")
		out = append(out, snapshotClass{name: o.GetName(), driver: driver, isDefault: o.GetAnnotations()[defaultSnapshotClass] == "true"})
	}
	return out, err
}
