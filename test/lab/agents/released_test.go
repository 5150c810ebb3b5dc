// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agents

import (
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
)

// TestGossipWithLastRelease gives the older agent first to a host that reports, and then to the one that fails.
func TestGossipWithLastRelease(t *testing.T) {
	older := filepath.Join(t.TempDir(), "witness")
	must(t, gobuild.Released(t.Context(), "../../..", "./cmd/witness", older))
	for _, host := range []string{"host-1", "host-3"} {
		t.Run(host, func(t *testing.T) {
			c := newAgentTest(t, map[string]string{host: older})
			c.awaitAllAlive()
			checkReportedFailures(t, c)
		})
	}
}
