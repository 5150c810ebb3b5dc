// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package support

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"time"
)

const readme = `What kubectl guard support-bundle collected about Holdfast.

Names of nodes, namespaces, applications, pods and volumes, and all IP addresses, are replaced by numbers, unless the bundle was made with
--show-names. No Secret was read. Free texts, device options and images are left out. UUIDs of nodes are in it.
Look through the files before you give them to somebody.

`

// Write writes the bundle as a compressed tar archive, with a file that explains it.
func (b *Bundle) Write(w io.Writer, now time.Time) error {
	text := readme + "Not read:\n"
	if len(b.Missing) == 0 {
		text = readme
	}
	files := append([]File{fileOf("README.txt", text+strings.Join(b.Missing, "\n"))}, b.Files...)
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, f := range files {
		header := &tar.Header{Name: "holdfast-support/" + f.Name, Mode: 0o600, ModTime: now}
		for _, part := range f.Parts {
			header.Size += int64(len(part))
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		for _, part := range f.Parts {
			if _, err := archive.Write(part); err != nil {
				return err
			}
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
