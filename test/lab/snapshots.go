// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/components"
)

// startSnapshots installs the definitions of VolumeSnapshots with a default class for each driver, and starts their
// controllers.
func (l *Lab) startSnapshots(ctx context.Context, root string) error {
	files, err := components.SnapshotDefinitions(ctx, root)
	if err != nil {
		return err
	}
	args := []string{"create"}
	for _, f := range files {
		args = append(args, "-f", f)
	}
	if err := l.kubectl(ctx, "", args...); err != nil {
		return err
	}
	established := []string{"wait", "--for=condition=Established"}
	for _, kind := range []string{"volumesnapshots", "volumesnapshotclasses", "volumesnapshotcontents"} {
		established = append(established, "crd/"+kind+".snapshot.storage.k8s.io")
	}
	if err := l.kubectl(ctx, "", established...); err != nil {
		return err
	}
	common := []string{
		"--kubeconfig=" + l.path("pki", "snapshotter.kubeconfig"), "--kube-api-qps=50", "--kube-api-burst=100",
		"--feature-gates=CSIVolumeGroupSnapshot=false", // else they wait for its definitions
	}
	if _, err := l.spawnControl(ctx, "snapshot-controller", append([]string{"snapshot-controller"}, common...)); err != nil {
		return err
	}
	for _, class := range arrayClasses {
		if err := l.kubectl(ctx, fmt.Sprintf(snapshotClass, class, Driver(class)), "create", "-f", "-"); err != nil {
			return err
		}
		sidecar := append([]string{"csi-snapshotter", "--csi-address=unix://" + l.path("array", class+".sock")}, common...)
		if _, err := l.spawnControl(ctx, "csi-snapshotter-"+class, sidecar); err != nil {
			return err
		}
	}
	return nil
}

const snapshotClass = `
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: %s, annotations: {snapshot.storage.kubernetes.io/is-default-class: "true"}}
driver: %s
deletionPolicy: Delete
`

// kubectl runs the lab's kubectl as administrator.
func (l *Lab) kubectl(ctx context.Context, input string, args ...string) error {
	cmd := exec.CommandContext(ctx, l.program("kubectl"), append([]string{"--kubeconfig", l.Kubeconfig()}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("kubectl %s: %w\n%s", args[0], err, text)
	}
	return nil
}
