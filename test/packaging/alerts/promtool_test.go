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
	tests := map[string]string{}
	for _, r := range installed(t).Groups[0].Rules {
		tests[r.Alert] = read(t, filepath.Join("testdata", r.Alert+".yaml"))
	}
	testRules(t, tests)
}

// testRules runs promtool's tests, given by name, on the installed rules.
func testRules(t *testing.T, tests map[string]string) {
	t.Helper()
	dir, alerts := t.TempDir(), installed(t)
	for _, r := range alerts.Groups[0].Rules {
		delete(r.Annotations, "runbook_url") // checked by TestEveryAlertHasARunbook
	}
	text, err := yaml.Marshal(alerts)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "rules.yaml"), text, 0o600))
	arguments := []string{"test", "rules"}
	for name, test := range tests {
		file := filepath.Join(dir, name+".yaml")
		must(t, os.WriteFile(file, []byte(test), 0o600))
		arguments = append(arguments, file)
	}
	if output, err := exec.CommandContext(t.Context(), promtool(t), arguments...).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, output)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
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
