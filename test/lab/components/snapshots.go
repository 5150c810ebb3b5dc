// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

const (
	snapshotsDir    = "test/lab/components/csi-snapshotter"
	snapshotsModule = "github.com/kubernetes-csi/external-snapshotter"
)

// SnapshotSpecs returns the controllers of VolumeSnapshots. They are not among [Specs], because few labs need them.
func SnapshotSpecs() []pinned.Spec {
	var out []pinned.Spec
	for _, name := range []string{"snapshot-controller", "csi-snapshotter"} {
		out = append(out, pinned.Spec{Name: name, Dir: snapshotsDir, Package: snapshotsModule + "/v8/cmd/" + name, LDFlags: []string{"-X main.version=v8.7.1"}})
	}
	return out
}

// SnapshotDefinitions returns the files with the CustomResourceDefinitions of VolumeSnapshots, from the module that
// their controllers are built with.
func SnapshotDefinitions(ctx context.Context, root string) ([]string, error) {
	dir, err := moduleDir(ctx, root, snapshotsDir, snapshotsModule+"/client/v8")
	if err != nil {
		return nil, err
	}
	files, err := filepath.Glob(filepath.Join(dir, "config/crd/snapshot.storage.k8s.io_*.yaml"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no definitions of VolumeSnapshots", dir)
	}
	return files, err
}
