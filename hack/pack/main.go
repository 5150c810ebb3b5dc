// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command pack writes files and folders into a compressed tar archive. Equal contents give equal bytes, whenever, by whomever and
// on whichever system they are packed. The tar of macOS cannot do that.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: pack FILE.tar.gz FOLDER NAME...")
		os.Exit(2)
	}
	archive, err := pack(os.DirFS(os.Args[2]), os.Args[3:])
	if err == nil {
		err = os.WriteFile(os.Args[1], archive, 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func pack(folder fs.FS, names []string) ([]byte, error) {
	var out bytes.Buffer
	zipped, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	archive := tar.NewWriter(zipped)
	for _, name := range names {
		err = errors.Join(err, fs.WalkDir(folder, name, func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return add(archive, folder, path)
		}))
	}
	err = errors.Join(err, archive.Close(), zipped.Close())
	return out.Bytes(), err
}

// add keeps only a file's content, and whether it is a program.
func add(archive *tar.Writer, folder fs.FS, path string) error {
	info, err := fs.Stat(folder, path)
	if err != nil {
		return err
	}
	header := &tar.Header{Format: tar.FormatUSTAR, Name: path, Mode: 0o755, ModTime: time.Unix(0, 0)}
	if info.IsDir() {
		header.Typeflag, header.Name = tar.TypeDir, path+"/"
		return archive.WriteHeader(header)
	}
	content, err := fs.ReadFile(folder, path)
	if err != nil {
		return err
	}
	if header.Size = int64(len(content)); info.Mode()&0o100 == 0 {
		header.Mode = 0o644
	}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = archive.Write(content)
	return err
}
