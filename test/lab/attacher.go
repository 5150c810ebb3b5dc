// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"fmt"
	"path/filepath"
)

// AttacherLease is the Lease in StorageNamespace by which the attachers of the class hosted elect their leader. Its
// holder is the name of a pod.
const AttacherLease = "external-attacher-leader-hosted-lab-holdfast-dev"

//go:embed manifests/attacher.yaml
var attacherObjects string

// PlaceAttacher starts the two pods of the class hosted's attacher anew, and returns once one leads and the other runs.
// With the same host twice there is no standby. The hosts of the present pods have to work.
func (l *Lab) PlaceAttacher(ctx context.Context, leader, standby *Host) error {
	if err := l.checkClass(HostedClass); err != nil {
		return err
	}
	program, err := filepath.EvalSymlinks(l.program("csi-attacher"))
	if err != nil {
		return err
	}
	objects := fmt.Sprintf(attacherObjects, StorageNamespace, l.path("array"), program, PauseImage, leader.Name(), standby.Name())
	if err := l.kubectl(ctx, objects, "apply", "--server-side", "--force-conflicts", "-f", "-"); err != nil {
		return err
	}
	return elected{lab: l, namespace: StorageNamespace, name: "attacher", lease: AttacherLease}.restart(ctx, leader, standby)
}

//go:embed manifests/lone-attacher.yaml
var loneAttacherObjects string

// StartLoneAttacher runs an attacher for the class permissive in the StatefulSet lone-attacher, with one pod. placement is one
// line of that pod's spec. The driver cannot attach, so the attacher marks every attachment as attached.
func (l *Lab) StartLoneAttacher(ctx context.Context, placement string) error {
	program, err := filepath.EvalSymlinks(l.program("csi-attacher"))
	if err != nil {
		return err
	}
	return l.kubectl(ctx, fmt.Sprintf(loneAttacherObjects, StorageNamespace, l.path("array"), program, PauseImage, placement), "apply", "-f", "-")
}
