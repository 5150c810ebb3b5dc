// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

// CloudNativePGVersion is the pinned version of CloudNativePG.
const CloudNativePGVersion = "1.30.2"

const (
	cloudNativePGDir    = "test/lab/components/cloudnative-pg"
	cloudNativePGModule = "github.com/cloudnative-pg/cloudnative-pg"
)

// CloudNativePGSpec returns the program that is both the operator of CloudNativePG and the manager of each instance.
// Only test/e2e/neighbours needs it.
func CloudNativePGSpec() pinned.Spec {
	return pinned.Spec{Name: "cloudnative-pg", Dir: cloudNativePGDir, Package: cloudNativePGModule + "/cmd/manager"}
}

// CloudNativePGManifest returns the objects that install the operator, as its module has them.
func CloudNativePGManifest(ctx context.Context, root string) (string, error) {
	dir, err := moduleDir(ctx, root, cloudNativePGDir, cloudNativePGModule)
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(filepath.Join(dir, "releases", "cnpg-"+CloudNativePGVersion+".yaml"))
	return string(text), err
}
