// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"strings"
	"testing"
)

// TestWorkflowsRemoveMySQLFirst: GitHub's runner has MySQL, and hack/debian-packages removes no package to install MariaDB.
func TestWorkflowsRemoveMySQLFirst(t *testing.T) {
	for file, tests := range map[string]string{"verify.yaml": "run: ${{ matrix.command }}", "qualify.yaml": "make qualify"} {
		before, _, found := strings.Cut(read(t, ".github/workflows/"+file), tests)
		_, purged, _ := strings.Cut(before, "apt-get purge")
		if !found || !strings.Contains(purged, "mysql-server") || !strings.Contains(purged, "mysql-client") {
			t.Errorf("%s does not purge MySQL's server and client before %q", file, tests)
		}
	}
}
