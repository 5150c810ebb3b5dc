// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// hack/stages uses cgroups and util-linux.
//go:build linux

package verify

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// fakeMake notes each target in the file made. A target fails if its name begins with "bad". The target "endless" notes
// its process ID instead, and does not end by itself. The target "packages" prints results of tests, and the target "fatal"
// kills the script that makes it.
const fakeMake = `#!/bin/sh
cd "$(dirname "$0")"
case $2 in
endless) echo $$ >>made; exec sleep 600 ;;
packages) printf 'ok  \tx/holdfast/slow\t12.34s\nFAIL\tx/holdfast/bad\t2.0s\nok  \tx/holdfast/pure\t(cached)\n' ;;
fatal) kill -KILL $PPID ;;
bad*) echo "$2" >>made; exit 2 ;;
*) echo "$2" >>made ;;
esac
`

var stageRow = regexp.MustCompile(`(?m)^ *\d+s  (ok|FAILED|skipped) +(.+)$`)

// stages returns a command that runs hack/stages with fakeMake, and a function that reads what fakeMake has noted.
func stages(t *testing.T, arguments string) (command *exec.Cmd, made func() []string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "make"), []byte(fakeMake), 0o700); err != nil {
		t.Fatal(err)
	}
	command = exec.CommandContext(t.Context(), filepath.Join(root, "hack/stages"), strings.Fields(arguments)...)
	command.Env = append(os.Environ(), "MAKE="+filepath.Join(dir, "make"))
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	return command, func() []string {
		text, _ := os.ReadFile(filepath.Join(dir, "made")) // missing until the first target
		return slices.Sorted(strings.FieldsSeq(string(text)))
	}
}

func checkNoCgroupLeft(t *testing.T, command *exec.Cmd) {
	t.Helper()
	for _, hierarchy := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
		if left, err := filepath.Glob(hierarchy + "/holdfast-idle-" + strconv.Itoa(command.Process.Pid)); err != nil || len(left) > 0 {
			t.Errorf("cgroups that are left: %v, %v", left, err)
		}
	}
}

func TestStagesAfterFailure(t *testing.T) {
	for says, c := range map[string]struct {
		arguments, made, table string
		fails                  bool
	}{
		"nothing fails":                     {"a -- b -- c", "a b c", "a ok, b ok, c ok", false},
		"a single list runs to its end":     {"a bad c", "a bad c", "a ok, bad FAILED, c ok", true},
		"the first list skips the others":   {"bad a -- b -- c", "a bad", "a ok, b skipped, bad FAILED, c skipped", true},
		"the second list stops no target":   {"a -- bad b -- c d", "a b bad c d", "a ok, b ok, bad FAILED, c ok, d ok", true},
		"the third list stops none, either": {"a -- b c -- bad d", "a b bad c d", "a ok, b ok, bad FAILED, c ok, d ok", true},
		"the third list is killed":          {"a -- b -- c fatal", "a b c", "a ok, b ok, c ok, fatal did not run to its end FAILED", true},
	} {
		t.Run(says, func(t *testing.T) {
			command, made := stages(t, c.arguments)
			output, err := command.CombinedOutput()
			if (err != nil) != c.fails {
				t.Errorf("error %v, want a failure: %v", err, c.fails)
			}
			if got := strings.Join(made(), " "); got != c.made {
				t.Errorf("made %q, want %q", got, c.made)
			}
			var rows []string
			for _, row := range stageRow.FindAllStringSubmatch(string(output), -1) {
				rows = append(rows, row[2]+" "+row[1])
			}
			if slices.Sort(rows); strings.Join(rows, ", ") != c.table {
				t.Errorf("want a table of %s:\n%s", c.table, output)
			}
			checkNoCgroupLeft(t, command)
		})
	}
}

func TestTableHasEveryPackage(t *testing.T) {
	const want = `
         skipped  packages: pure (unchanged)
   2.0s  FAILED   packages: bad
  12.3s  ok       packages: slow
`
	for _, arguments := range []string{"packages", "-- -- packages"} {
		command, _ := stages(t, arguments)
		if output, err := command.Output(); err != nil || !strings.Contains(string(output), want) {
			t.Errorf("hack/stages %s: %v; want the rows%sin\n%s", arguments, err, want, output)
		}
	}
}

func TestInterruptEndsIdleStages(t *testing.T) {
	command, made := stages(t, "-- -- endless next")
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := await.Until(ctx, "the stage to begin", func() (bool, error) { return len(made()) > 0, nil }); err != nil {
		t.Fatal(err)
	}
	pid := made()[0]
	if err := command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := command.Wait(); command.ProcessState.ExitCode() != 130 {
		t.Errorf("error %v, want exit status 130", err)
	}
	if err := await.Until(ctx, "the stage to end", func() (bool, error) {
		running, err := os.ReadFile("/proc/" + pid + "/cmdline") // empty for a zombie
		return errors.Is(err, fs.ErrNotExist) || err == nil && len(running) == 0, nil
	}); err != nil {
		t.Error(err)
	}
	if slices.Contains(made(), "next") {
		t.Error("a stage began after the interrupt")
	}
	checkNoCgroupLeft(t, command)
}
