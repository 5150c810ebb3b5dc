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
cp %[1]s/hack/qualify %[1]s/hack/stages %[1]s/hack/seeds hack
printf 'a a\nb b\nc c\n' >test/suites.txt
printf '|---|\n' >docs/results/qualification.md
printf '#!/bin/sh\necho down >>out/ran; rm -r "$HOLDFAST_LAB_HOME/$5"' >out/go
chmod +x out/go
echo out >.gitignore
cat >Makefile <<'END'` + playedSuites + `END
git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test`

var resultRow = regexp.MustCompile(`(?m)^\| \w \| (\w[\w ]*) \| (\d?)`)

// playCheckout returns a function that runs commands in a new played checkout.
func playCheckout(t *testing.T) func(commands string) (string, error) {
	t.Helper()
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
	return shell
}

func TestQualifyGoesOn(t *testing.T) {
	shell := playCheckout(t)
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

func TestQualifyCountsCIOfTheSameCommit(t *testing.T) {
	const commit = "git -c user.name=test -c user.email=test@example.com commit -qam test"
	for ci, want := range map[string]string{
		"hack/qualify ci true":                                            "a\n",
		"hack/qualify ci false || true":                                   "a a a\n",
		"hack/qualify ci true; echo >>Makefile; " + commit:                "a a a\n",
		"echo >>Makefile; hack/qualify ci true; git checkout -q Makefile": "a a a\n",
	} {
		shell := playCheckout(t)
		out, err := shell(`printf 'a a\ntest a\ncluster a\n' >test/suites.txt; ` + commit + "; " + ci + "; hack/qualify run 1")
		if ran, _ := shell("xargs <out/ran"); err != nil || ran != want {
			t.Errorf("after %s, it ran %q with error %v:\n%s", ci, ran, err, out)
		}
	}
}

// playedSeeds notes the seed of each go test. It kills the run once at the seed 2, and fails once at the seed 3.
const playedSeeds = `cat >out/go <<'END'
#!/bin/sh
echo $HOLDFAST_TEST_SEED >>out/ran
[ "$HOLDFAST_TEST_SEED" != 2 ] || ! mkdir out/killed || kill -9 0
[ "$HOLDFAST_TEST_SEED" != 3 ] || ! mkdir out/failed || exit
echo ok
END`

func TestSeedsGoOn(t *testing.T) {
	shell := playCheckout(t)
	if out, err := shell(playedSeeds); err != nil {
		t.Fatal(err, out)
	}
	for _, step := range []struct{ seeds, ran, record string }{
		{"1 2 3", "1 2", "1 passed 2 pending 3 pending"},
		{"", "2 3", "1 passed 2 passed 3 FAILED"},
		{"", "3", "1 passed 2 passed 3 passed"},
	} {
		out, _ := shell(": >out/ran; hack/seeds out/seeds.txt " + step.seeds)
		if got, _ := shell("uniq out/ran | xargs; xargs <out/seeds.txt"); got != step.ran+"\n"+step.record+"\n" {
			t.Fatalf("want %+v, got:\n%s\n%s", step, got, out)
		}
	}
	if out, err := shell("hack/seeds out/seeds.txt; ! grep '^[123] ' out/seeds.txt"); err != nil {
		t.Errorf("after a pass, no new seeds are drawn:\n%s", out)
	}
}
