// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/version"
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

func TestReleaseChecksItsTagFirst(t *testing.T) {
	var workflow struct {
		Jobs map[string]struct {
			Needs any
			Steps []struct{ Run string }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, ".github/workflows/release.yaml")), &workflow); err != nil {
		t.Fatal(err)
	}
	for _, job := range []string{"verify", "qualify"} {
		if needs := workflow.Jobs[job].Needs; needs != "tag" {
			t.Errorf("the job %s needs %v, want the job tag", job, needs)
		}
	}
	script := ""
	for _, step := range workflow.Jobs["tag"].Steps {
		script += step.Run
	}
	for tag, right := range map[string]bool{"v" + version.Number: true, "v" + version.Number + "-rc1": false, "v0": false} {
		check := exec.CommandContext(t.Context(), "bash", "-ec", script)
		check.Dir = root
		check.Env = append(os.Environ(), "GITHUB_REF_NAME="+tag)
		if out, err := check.CombinedOutput(); (err == nil) != right {
			t.Errorf("the check of the tag %s ends with %v: %s", tag, err, out)
		}
	}
}
