// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// DebianFiles returns the files of Debian 12's packages and those of their dependencies, for an image. Of the packages in
// alone the dependencies are left out.
func (s *Cluster) DebianFiles(ctx context.Context, packages []string, alone ...string) ([]mkimage.File, error) {
	root, err := s.Lab.Debian(ctx, slices.Concat(packages, alone)...)
	if err != nil {
		return nil, err
	}
	return root.PackageFiles(ctx, packages, alone...)
}
