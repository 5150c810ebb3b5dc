// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// hack/qualify uses util-linux.
//go:build linux

package verify

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// playedSuites note that they ran. The second fails until it is mended, and the third kills the run once, beside its lab.
const playedSuites = `
qualify-%%:
	@hack/qualify entry $(VERSION) $*
a:
	@echo a >>out/ran
b:
	@echo b >>out/ran; test -e out/mended
c:
	@echo c >>out/ran; test -e out/killed || { mkdir $$HOLDFAST_LAB_HOME/x; touch out/killed $$HOLDFAST_LAB_HOME/x/resources.jsonl; kill -9 0; }
`

// playedCheckout takes the real one. Its go plays lab down.
const playedCheckout = `mkdir -p hack test docs/results out
cp %[1]s/hack/qualify %[1]s/hack/stages hack
printf 'a a\nb b\nc c\n' >test/suites.txt
printf '|---|\n' >docs/results/qualification.md
printf '#!/bin/sh\necho down >>out/ran; rm -r "$HOLDFAST_LAB_HOME/$5"' >out/go
chmod +x out/go
echo out >.gitignore
cat >Makefile <<'END'` + playedSuites + `END
git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test`

var resultRow = regexp.MustCompile(`(?m)^\| \w \| (\w[\w ]*) \| (\d?)`)

func TestQualifyGoesOn(t *testing.T) {
	dir := t.TempDir()
	shell := func(commands string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", commands)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
		cmd.Env = []string{"PATH=" + dir + "/out:" + os.Getenv("PATH"), "HOLDFAST_LAB_HOME=" + dir + "/out/labs", "TMPDIR=" + dir + "/out", "VERSION=1"}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	checkout, _ := filepath.Abs(root) // the copying fails too if this does
	if out, err := shell(fmt.Sprintf(playedCheckout, checkout)); err != nil {
		t.Fatal(err, out)
	}
	const allPassed = "passed1 passed1 passed1"
	for _, step := range []struct {
		commands, ran, table string
		fails                bool
	}{
		{"hack/qualify run 1", "a b c", "passed1 FAILED1 not run", true},
		{"hack/qualify run 1", "down b c", "passed1 FAILED1 passed1", true},
		{"touch out/mended; hack/qualify run 1", "b", allPassed, false},
		{"hack/qualify run 1", "", allPassed, false},
		{"hack/qualify run 1 c, a", "c a", allPassed, false},
		{"hack/qualify run 1 a typo", "", allPassed, true},
		{"touch edit; hack/qualify run 2", "", allPassed, true},
		{"VERSION=2 hack/qualify run 2 a", "a", allPassed, false},
		{"rm edit; VERSION=2 hack/qualify run 2", "a b c", "passed2 passed2 passed2", false},
	} {
		out, err := shell(": >out/ran; " + step.commands)
		ran, _ := shell("xargs <out/ran")
		page, _ := shell("cat docs/results/qualification.md")
		var table []string
		for _, row := range resultRow.FindAllStringSubmatch(page, -1) {
			table = append(table, row[1]+row[2])
		}
		if (err != nil) != step.fails || ran != step.ran+"\n" || strings.Join(table, " ") != step.table {
			t.Fatalf("want %+v; it ran %q with error %v:\n%s\n%s", step, ran, err, page, out)
		}
	}
}
