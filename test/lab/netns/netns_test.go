// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package netns

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// TestProcessKeepsItsNamespace checks that the process, as others see it, stays in its namespace.
func TestProcessKeepsItsNamespace(t *testing.T) {
	other := filepath.Join(t.TempDir(), "other")
	if err := Make(other); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := Remove(other); err != nil {
			t.Error(err)
		}
	})
	// With one processor, the main thread runs most goroutines.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for range 100 {
		before := namespace(t)
		inside := ""
		if err := Do(other, func() (err error) {
			inside, err = os.Readlink("/proc/thread-self/ns/net")
			return err
		}); err != nil {
			t.Fatal(err)
		}
		if inside == before {
			t.Fatal("the function ran in the namespace of the process")
		}
		if after := namespace(t); after != before {
			t.Fatalf("the process moved from %s to %s", before, after)
		}
	}
}

// namespace returns the network namespace of the main thread.
func namespace(t *testing.T) string {
	t.Helper()
	name, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	return name
}
