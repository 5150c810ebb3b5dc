// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// This test starts promtool.
//go:build servers

package dashboard

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// TestQueriesReturnData runs each query at every scrape of the recording.
func TestQueriesReturnData(t *testing.T) {
	type sample struct {
		Labels string  `json:"labels"`
		Value  float64 `json:"value"`
	}
	type query struct {
		Expr       string   `json:"expr"`
		EvalTime   string   `json:"eval_time"`
		ExpSamples []sample `json:"exp_samples"`
	}
	var recording map[string]any
	if err := yaml.Unmarshal([]byte(read(t, "test/packaging/dashboard/recording.yaml")), &recording); err != nil {
		t.Fatal(err)
	}
	var queries []query
	for _, p := range panels(t) {
		if len(p.Targets) == 0 {
			t.Errorf("panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			expr := strings.ReplaceAll(target.Expr, "$__range", "10m")
			queries = append(queries, query{fmt.Sprintf("count(count_over_time((%s)[10m:%s])) > bool 0", expr, recording["interval"]), "10m", []sample{{"{}", 1}}})
		}
	}
	recording["promql_expr_test"] = queries
	text, err := yaml.Marshal(map[string]any{"tests": []any{recording}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "queries.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	test := exec.CommandContext(t.Context(), "sh", "-c", `exec "$(hack/promtool)" test rules "$0"`, file)
	test.Dir = root
	if output, err := test.CombinedOutput(); err != nil {
		t.Errorf("queries that fail or return nothing: %v\n%s", err, output)
	}
}
