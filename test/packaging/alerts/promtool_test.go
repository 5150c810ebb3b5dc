// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// This test starts promtool.
//go:build servers

package alerts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestAlertsFireAndStaySilent(t *testing.T) {
	dir, alerts := t.TempDir(), installed(t)
	arguments := []string{"test", "rules"}
	for _, r := range alerts.Groups[0].Rules {
		delete(r.Annotations, "runbook_url") // checked by TestEveryAlertHasARunbook
		text := read(t, filepath.Join("testdata", r.Alert+".yaml"))
		file := filepath.Join(dir, r.Alert+".yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		arguments = append(arguments, file)
	}
	text, err := yaml.Marshal(alerts)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "rules.yaml"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.CommandContext(t.Context(), promtool(t), arguments...).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, output)
	}
}

func promtool(t *testing.T) string {
	t.Helper()
	find := exec.CommandContext(t.Context(), filepath.Join(root, "hack/promtool"))
	find.Stderr = os.Stderr
	path, err := find.Output()
	if err != nil {
		t.Fatalf("hack/promtool: %v", err)
	}
	return strings.TrimSpace(string(path))
}
