// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// importTimeout bounds one import into one host, which may still be booting. It allows for a large image on a busy
// machine.
const importTimeout = 15 * time.Minute

// LoadImage keeps the image tar (of docker save) for the next boot of every host, and imports it at once into those
// that have power. It replaces a tar with the same file name.
func (l *Lab) LoadImage(ctx context.Context, tar string) error {
	name := filepath.Base(tar)
	if !strings.HasSuffix(name, ".tar") {
		return fmt.Errorf("image %s: hosts load files that end in .tar", tar)
	}
	kept := l.path("images", name)
	incoming := l.path("images", "."+name+".part")
	if err := copyFile(tar, incoming); err != nil {
		return fmt.Errorf("image: %w", err)
	}
	if err := os.Rename(incoming, kept); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	imports, ctx := errgroup.WithContext(ctx)
	for _, h := range l.Hosts() {
		if !h.Powered() || h.booting() {
			continue // the host loads all images when it boots
		}
		imports.Go(func() error {
			if err := h.loadImage(ctx, kept); err != nil {
				return fmt.Errorf("image %s into %s: %w", name, h.entry.Name, err)
			}
			return nil
		})
	}
	return imports.Wait()
}

func (h *Host) loadImage(ctx context.Context, tar string) (err error) {
	if h.entry.Guest {
		_, err = h.Guest().Run(ctx, loadImages)
	} else {
		_, err = hostinit.Ask(ctx, h.socket(), hostinit.Request{Op: "load-image", Image: tar})
	}
	return err
}
