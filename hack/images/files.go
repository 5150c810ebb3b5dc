// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// writeArchive writes the image of a program for this machine's CPU, in a form that containerd, podman and docker import.
func (b builder) writeArchive(ctx context.Context, program, reference, file string) error {
	tag, err := name.NewTag(reference)
	if err != nil {
		return fmt.Errorf("the image of the %s needs a name such as holdfast.dev/%[1]s:dev: %w", program, err)
	}
	one, err := b.programFor(ctx, program, runtime.GOARCH)
	if err != nil {
		return err
	}
	return tarball.WriteToFile(file, tag, one)
}

// writeLayouts writes the images of a release to the directory.
func (b builder) writeLayouts(ctx context.Context, dir, tag string) error {
	for _, program := range programs {
		index, err := b.program(ctx, program)
		if err != nil {
			return err
		}
		if err := writeLayout(dir, program, tag, index); err != nil {
			return err
		}
	}
	index, err := b.bundle()
	if err != nil {
		return err
	}
	return writeLayout(dir, "bundle", tag, index)
}

// writeLayout writes a tar of an OCI image layout, which skopeo and containerd read.
func writeLayout(dir, image, tag string, index v1.ImageIndex) error {
	work, err := os.MkdirTemp("", "holdfast-layout-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	path, err := layout.Write(work, empty.Index)
	if err != nil {
		return err
	}
	reference := "holdfast.dev/" + image + ":" + tag
	names := map[string]string{"org.opencontainers.image.ref.name": reference, "io.containerd.image.name": reference}
	if err := path.AppendIndex(index, layout.WithAnnotations(names)); err != nil {
		return err
	}
	content, err := pack(work)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, image+".tar"), content, 0o644)
}
