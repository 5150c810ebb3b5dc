// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"io/fs"
	"testing"
	"testing/fstest"
	"time"
)

func TestOnlyContentsAndProgramsMakeADifference(t *testing.T) {
	packed := func(content string, mode fs.FileMode, year int) []byte {
		file := &fstest.MapFile{Data: []byte(content), Mode: mode, ModTime: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
		archive, err := pack(fstest.MapFS{"chart/templates/a": file}, []string{"chart"})
		if err != nil {
			t.Fatal(err)
		}
		return archive
	}
	plain := packed("a", 0o644, 2020)
	if !bytes.Equal(plain, packed("a", 0o600, 2030)) {
		t.Error("the time or the umask changes the archive")
	}
	if bytes.Equal(plain, packed("b", 0o644, 2020)) || bytes.Equal(plain, packed("a", 0o700, 2020)) {
		t.Error("the archive lacks the content or the mode")
	}
	if _, err := pack(fstest.MapFS{}, []string{"missing"}); err == nil {
		t.Error("a missing file is no error")
	}
}
