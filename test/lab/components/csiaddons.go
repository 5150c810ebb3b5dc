// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

const (
	csiAddonsDir    = "test/lab/components/csi-addons"
	csiAddonsModule = "github.com/csi-addons/kubernetes-csi-addons"
)

// CSIAddonsSpecs returns the controller and the sidecar of csi-addons. They are not among [Specs], because only labs with Ceph
// need them.
func CSIAddonsSpecs() []pinned.Spec {
	return []pinned.Spec{
		{Name: "csi-addons-manager", Dir: csiAddonsDir, Package: csiAddonsModule + "/cmd/manager"},
		{Name: "csi-addons-sidecar", Dir: csiAddonsDir, Package: csiAddonsModule + "/sidecar"},
	}
}

// CSIAddonsManifests returns the files of its module with the CustomResourceDefinitions, and with the controller's rights.
func CSIAddonsManifests(ctx context.Context, root string) (definitions, rights string, err error) {
	dir, err := moduleDir(ctx, root, csiAddonsDir, csiAddonsModule)
	return filepath.Join(dir, "deploy/controller/crds.yaml"), filepath.Join(dir, "deploy/controller/rbac.yaml"), err
}
