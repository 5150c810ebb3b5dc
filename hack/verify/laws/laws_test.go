// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build extended

// Package laws checks that golangci-lint enforces the import rules and the clock rules of .golangci.yml. It breaks them
// on purpose in a copy of the checkout. It takes a minute and is part of `make verify`.
package laws

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// lintCase is a file in its own package, with the linter that must report it.
type lintCase struct {
	name   string
	dir    string
	code   string
	linter string
	says   string
}

func imports(packages ...string) string {
	var code strings.Builder
	for _, p := range packages {
		fmt.Fprintf(&code, "import _ %q\n", p)
	}
	return code.String()
}

var violations = []lintCase{
	{"evidence takes a context", "engine/evidence", imports("context"), "depguard", "no context"},
	{"verdict logs", "engine/verdict", imports("log/slog"), "depguard", "does not log"},
	{"the journal reads files", "engine/journal", imports("os"), "depguard", "reaches nothing"},
	{"the API imports a client", "api", imports("k8s.io/client-go/rest"), "depguard", "k8s.io/client-go"},
	{"a driver imports Kubernetes", "fencing/ipmi", imports("k8s.io/api/core/v1"), "depguard", "not Kubernetes"},
	{"the agent imports controller-runtime", "agent/gossip", imports("sigs.k8s.io/controller-runtime/pkg/client"), "depguard", "no controller"},
	{"the agent's messages import a library", "agent/wire", imports("github.com/go-logr/logr"), "depguard", "go-logr"},

	{"the engine reads the clock", "engine/verdict", "import \"time\"\nvar At = time.Now()\n", "forbidigo", "injected clock"},
	{"the engine waits", "engine/plan", "import \"time\"\nvar C = time.After(1)\n", "forbidigo", "injected clock"},
	{"the engine reads the clock by another name", "engine/evidence", "import t \"time\"\nvar At = t.Now()\n", "forbidigo", "injected clock"},
	{"a controller sleeps", "controllers/sweep", "import \"time\"\nfunc F() { time.Sleep(1) }\n", "forbidigo", "injected clock"},
	{"a library of the controllers reads the clock", "internal/cluster/guardedapp", "import \"time\"\nvar At = time.Since(time.Time{})\n", "forbidigo", "injected clock"},
	{
		"a controller uses the clock of Kubernetes", "internal/cluster/guardedapp",
		"import metav1 \"k8s.io/apimachinery/pkg/apis/meta/v1\"\nvar At = metav1.Now()\n", "forbidigo", "injected clock",
	},
	{
		"a switch leaves kinds of proofs to its default", "engine/report",
		"import \"github.com/holdfast-dev/holdfast/engine/evidence\"\nfunc F(k evidence.ProofKind) { switch k { case evidence.ProofPowerOff: default: } }\n",
		"exhaustive", "evidence.ProofDetached",
	},
	{"no licence", "engine/plan", "", "goheader", ""},
}

// allowed are files that the same rules must accept.
var allowed = []lintCase{
	{"a driver opens connections", "fencing/ipmi", imports("net"), "", ""},
	{"a controller takes a context", "controllers/sweep", imports("context"), "", ""},
	{"a controller computes with durations", "internal/cluster/guardedapp", "import \"time\"\nvar D = 3 * time.Second\n", "", ""},
}

func TestLintRules(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	copied := copyCheckout(t, root)
	for i := range violations {
		violations[i].write(t, copied, fmt.Sprintf("planted%d", i))
	}
	for i := range allowed {
		allowed[i].write(t, copied, fmt.Sprintf("lawful%d", i))
	}
	found := lint(t, filepath.Join(root, "bin", "golangci-lint"), copied)
	for i, v := range violations {
		dir := filepath.Join(v.dir, fmt.Sprintf("planted%d", i))
		if !slices.ContainsFunc(found, func(f finding) bool {
			return filepath.Dir(f.Pos.Filename) == dir && f.FromLinter == v.linter && strings.Contains(f.Text, v.says)
		}) {
			t.Errorf("%s: %s does not report %q for %s", v.name, v.linter, v.says, dir)
		}
	}
	for i, v := range allowed {
		dir := filepath.Join(v.dir, fmt.Sprintf("lawful%d", i))
		for _, f := range found {
			if filepath.Dir(f.Pos.Filename) == dir {
				t.Errorf("%s: %s reports: %s", v.name, f.FromLinter, f.Text)
			}
		}
	}
}

// write writes the file into a new package below the directory whose rules it tests. Such a package can also import
// packages that import the directory's own package.
func (v lintCase) write(t *testing.T, root, name string) {
	t.Helper()
	dir := filepath.Join(root, v.dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	header := "// Copyright The Holdfast Authors.\n// SPDX-License-Identifier: Apache-2.0\n\n"
	if v.linter == "goheader" {
		header = "// Somebody wrote this.\n\n"
	}
	code := header + "package " + name + "\n\n" + v.code
	if err := os.WriteFile(filepath.Join(dir, "planted.go"), []byte(code), 0o644); err != nil {
		t.Fatal(err)
	}
}

type finding struct {
	FromLinter string
	Text       string
	Pos        struct{ Filename string }
}

func lint(t *testing.T, binary, root string) []finding {
	t.Helper()
	command := exec.CommandContext(t.Context(), binary, "run", "--enable-only", "depguard,exhaustive,forbidigo,goheader",
		"--output.json.path", "stdout", "--show-stats=false", "--issues-exit-code", "0",
		"./api/...", "./engine/...", "./fencing/...", "./admission/...", "./agent/...", "./controllers/...", "./internal/...", "./cmd/...")
	command.Dir = root
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.Output()
	if err != nil {
		t.Fatalf("golangci-lint: %v\n%s\n%s(make tools builds it)", err, output, &stderr)
	}
	var report struct{ Issues []finding }
	if err := json.NewDecoder(bytes.NewReader(output)).Decode(&report); err != nil {
		t.Fatalf("golangci-lint fails with %v:\n%s\n%s", err, output, &stderr)
	}
	for _, f := range report.Issues {
		if f.FromLinter == "typecheck" {
			t.Errorf("%s does not compile, so it tests nothing: %s", f.Pos.Filename, f.Text)
		}
	}
	return report.Issues
}

// copyCheckout copies the files that git tracks or would add.
func copyCheckout(t *testing.T, root string) string {
	t.Helper()
	to := t.TempDir()
	list := exec.CommandContext(t.Context(), "git", "ls-files", "--cached", "--others", "--exclude-standard", "-z",
		"*.go", "go.mod", "go.sum", ".golangci.yml", "admission", "agent", "api", "controllers", "engine", "fencing", "internal", "cmd", "config/prometheus")
	list.Dir = root
	names, err := list.Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}
	for name := range strings.SplitSeq(strings.TrimRight(string(names), "\x00"), "\x00") {
		content, err := os.ReadFile(filepath.Join(root, name))
		if os.IsNotExist(err) {
			continue // deleted and not yet committed
		}
		if err != nil {
			t.Fatal(err)
		}
		target := filepath.Join(to, name)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(target, content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return to
}
