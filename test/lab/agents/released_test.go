// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agents

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
)

// lastRelease is the commit of 0.9.0.
const lastRelease = "69e5ab5a"

// TestGossipWithLastRelease gives the older agent first to a host that reports, and then to the one that fails.
func TestGossipWithLastRelease(t *testing.T) {
	source := t.TempDir()
	if said, err := exec.CommandContext(t.Context(), "sh", "-c", `git -C ../../.. archive $0 | tar -x -C "$1"`, lastRelease, source).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	older := filepath.Join(source, "witness")
	must(t, gobuild.Program(t.Context(), source, "./cmd/witness", older))
	for _, host := range []string{"host-1", "host-3"} {
		t.Run(host, func(t *testing.T) {
			c := newAgentTest(t, map[string]string{host: older})
			c.awaitAllAlive()
			checkReportedFailures(t, c)
		})
	}
}
