// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"os/exec"
	"testing"
)

// TestProgramOfTheFirstReleaseRuns builds and runs a program that was written against the Go packages of the first
// release.
func TestProgramOfTheFirstReleaseRuns(t *testing.T) {
	const want = "2 Off <nil> guard.holdfast.dev/approved cluster guard.holdfast.dev/hold\n"
	if got := string(output(t, exec.CommandContext(t.Context(), "go", "run", "./program"))); got != want {
		t.Errorf("it prints %q; in the first release it printed %q", got, want)
	}
}
