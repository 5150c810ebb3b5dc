// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package compat checks that the files and programs of users of the last release keep working. testdata has the interface of
// that release. It also has the objects that each release stored, and its new sample manifests, which never change.
package compat

import (
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const root = "../.."

// freeze replaces the frozen interface by that of a commit that is being released:
//
//	go test ./test/compat -run TestInterfaceIsKept -freeze COMMIT
var freeze = flag.String("freeze", "", "commit whose interface is written to testdata before the test runs")

// inventory is one part of the interface: the names that users may have written down, each with the properties that
// they rely on.
type inventory map[string]string

// inventories has the parts of the interface by their file name in testdata. Each is read from the root of a checkout.
var inventories = map[string]func(*testing.T, string) inventory{
	"kinds.txt":     kinds,
	"fields.txt":    fields,
	"columns.txt":   columns,
	"constants.txt": constants,
	"flags.txt":     flags,
	"objects.txt":   installedObjects,
	"make.txt":      makeNames,
	"metrics.txt":   metrics,
	"chart.txt":     chartValues,
	"plugin.txt":    plugin,
}

func TestInterfaceIsKept(t *testing.T) {
	if *freeze != "" {
		freezeCommit(t, *freeze)
	}
	for _, file := range slices.Sorted(maps.Keys(inventories)) {
		t.Run(file, func(t *testing.T) {
			frozen := frozenFiles(t, "testdata/*/"+file)
			if len(frozen) != 1 {
				t.Fatalf("exactly one release in testdata must have this file: %v", frozen)
			}
			compare(t, filepath.Base(filepath.Dir(frozen[0])), load(t, frozen[0]), inventories[file](t, root))
		})
	}
}

// compare reports everything of a release that is missing or changed in the checkout.
func compare(t *testing.T, release string, then, now inventory) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(then)) {
		was := then[name]
		is, there := now[name]
		switch {
		case !there:
			t.Errorf("%s is gone. Release %s had it: restore it beside what replaces it.", name, release)
		case strings.HasPrefix(was, "{"): // the schema of a field
			for _, change := range narrowed(t, name, then, now) {
				t.Errorf("%s: %s. What was valid in release %s must stay valid and mean the same.", name, change, release)
			}
		case is != was:
			t.Errorf("%s is %q now. In release %s it was %q: keep that, and add a new name for the new value.", name, is, release, was)
		}
	}
}

// freezeCommit reads the interface of a commit from a copy of its files.
func freezeCommit(t *testing.T, commit string) {
	t.Helper()
	checkout, release := t.TempDir(), filepath.Join("testdata", commit)
	for _, old := range slices.Concat(frozenFiles(t, "testdata/*/*.txt"), frozenFiles(t, "program/api_*.go")) {
		if err := os.Remove(old); err != nil {
			t.Fatal(err)
		}
	}
	archive := exec.CommandContext(t.Context(), "git", "-C", root, "archive", commit)
	extract := exec.CommandContext(t.Context(), "tar", "-x", "-C", checkout)
	extract.Stdin = bytes.NewReader(output(t, archive))
	output(t, extract)
	if err := os.MkdirAll(release, 0o755); err != nil {
		t.Fatal(err)
	}
	for file, read := range inventories {
		save(t, filepath.Join(release, file), read(t, checkout))
	}
	writeGoAPI(t, checkout, commit, filepath.Join("program", "api_"+commit+".go"))
}

func parentOf(field string) string { return field[:max(0, strings.LastIndex(field, "."))] }

func frozenFiles(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// output runs a command and returns what it prints.
func output(t *testing.T, command *exec.Cmd) []byte {
	t.Helper()
	if err := listCheckout(); err != nil {
		t.Fatal(err)
	}
	var complaint bytes.Buffer
	command.Stderr = &complaint
	text, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, complaint.String())
	}
	return text
}

// listCheckout lists every folder of the checkout. The cache of go test does not see what other programs read, but
// repeats a test when a file changes in a folder that the test has listed.
var listCheckout = sync.OnceValue(func() error {
	return filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", "bin", "out"}, entry.Name()) {
			return filepath.SkipDir
		}
		return err
	})
})

// save writes one line "name = value" for each entry, sorted.
func save(t *testing.T, file string, entries inventory) {
	t.Helper()
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		fmt.Fprintf(&text, "%s = %s\n", name, entries[name])
	}
	if err := os.WriteFile(file, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, file string) inventory {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	entries := inventory{}
	for line := range strings.Lines(string(text)) {
		name, value, found := strings.Cut(strings.TrimSuffix(line, "\n"), " = ")
		if !found {
			t.Fatalf("%s: %q is not of the form name = value", file, line)
		}
		entries[name] = value
	}
	if len(entries) == 0 {
		t.Fatalf("%s is empty", file)
	}
	return entries
}
