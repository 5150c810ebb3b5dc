// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
)

// rbdPool has the images of the class rbd.
const rbdPool = "rbd"

// createImage creates an image with ext4, unless it exists. As with Rook's StorageClass, its only feature is layering, so no lock
// stops a second writer.
func (l *Lab) createImage(ctx context.Context, v Volume) error {
	images, err := l.runCeph(ctx, "rbd", "ls", rbdPool)
	if err != nil || slices.Contains(strings.Fields(images), v.Name) {
		return err
	}
	disk, err := os.MkdirTemp(l.path("ceph"), "image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(disk)
	disk += "/ext4"
	format := []string{"-q", "-t", "ext4", "-b", "4096", "-E", "lazy_itable_init=0"}
	if v.Content != "" {
		format = append(format, "-d", v.Content)
	}
	if _, err := l.runCeph(ctx, "mke2fs", append(format, disk, fmt.Sprint(v.SizeBytes>>10, "k"))...); err != nil {
		return err
	}
	_, err = l.runCeph(ctx, "rbd", "import", "--no-progress", "--image-feature=layering", disk, rbdPool+"/"+v.Name)
	return err
}

// ExportImage copies a volume of the class rbd to a new file on this machine.
func (l *Lab) ExportImage(ctx context.Context, volume, to string) error {
	_, err := l.runCeph(ctx, "rbd", "export", "--no-progress", rbdPool+"/"+volume, to)
	return err
}
