// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command mutate checks that the tests fail when a safety feature is removed. Each test/mutants/*.patch removes one.
// Its header names the feature and the tests that must then fail:
//
//	# takes away: the removed feature
//	# promise: what it is for, for the table in docs/contributing/invariants.md: an invariant, a promise or a law
//	# kills: go test ./test/model/scenario
//	# kills: go test ./engine/...
//
// At least one of the commands has to fail, and to pass without the mutant. They run in order, so the fastest comes first. They
// include the tests with the build tags servers, integration and lab.
//
// The patches are applied to copies of the tree, one for each processor. A mutant that survives, does not apply or does
// not compile is a failure. With arguments, only the named mutants run.
//
// With -check it only reports the patches that no longer apply. With -refresh it merges them onto the changed code.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/hack/part"
)

func main() {
	verbose := flag.Bool("v", false, "print the output of the tests")
	checks := flag.Bool("check", false, "only check that every patch applies")
	refreshes := flag.Bool("refresh", false, "merge the patches that no longer apply onto the working tree")
	var chosen part.Part
	flag.Var(&chosen, "part", "run only a part of the mutants, such as 2/5")
	flag.Parse()
	do := func(root string, mutants []mutant) error { return run(root, inPart(mutants, chosen), *verbose) }
	if *checks {
		do = check
	} else if *refreshes {
		do = refresh
	}
	if err := withMutants(flag.Args(), do); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

type mutant struct {
	name, patch, takesAway string
	// promise is what the feature is for, in docs/contributing/invariants.md.
	promise string
	kills   [][]string
}

func withMutants(only []string, do func(root string, mutants []mutant) error) error {
	root, err := output(".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return fmt.Errorf("find the repository: %w", err)
	}
	root = strings.TrimSpace(root)
	mutants, err := read(root, only)
	if err != nil {
		return err
	}
	return do(root, mutants)
}

func inPart(all []mutant, p part.Part) (chosen []mutant) {
	for i, m := range all {
		if p.Has(i) {
			chosen = append(chosen, m)
		}
	}
	return chosen
}

func run(root string, mutants []mutant, verbose bool) error {
	next := make(chan mutant, len(mutants))
	for _, m := range mutants {
		next <- m
	}
	close(next)
	var workers sync.WaitGroup
	var survived atomic.Int64
	failed := make([]error, min(runtime.NumCPU(), len(mutants)))
	for i := range failed {
		workers.Go(func() {
			failed[i] = inCopy(root, func(dir string) {
				for m := range next {
					if !m.killed(dir, verbose) {
						survived.Add(1)
					}
				}
			})
		})
	}
	workers.Wait()
	if err := errors.Join(failed...); err != nil {
		return err
	}
	if survived.Load() > 0 {
		return fmt.Errorf("%d of %d mutants were not killed", survived.Load(), len(mutants))
	}
	fmt.Printf("%d mutants, all killed\n", len(mutants))
	return nil
}

// inCopy runs a function with a temporary copy of the working tree.
func inCopy(root string, do func(dir string)) error {
	dir, err := os.MkdirTemp("", "holdfast-mutate-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := copyTree(root, dir); err != nil {
		return fmt.Errorf("copy the tree: %w", err)
	}
	do(dir)
	return nil
}

// killed tests the mutant, prints the result, and reports whether a test failed as it has to.
func (m mutant) killed(dir string, verbose bool) bool {
	begin := time.Now()
	verdict, said := m.run(dir)
	line := fmt.Sprintf("%-28s %-9s %s\n", m.name, time.Since(begin).Round(100*time.Millisecond), verdict)
	if verbose || strings.HasPrefix(verdict, "BROKEN") {
		line += said + "\n"
	}
	fmt.Print(line)
	return strings.HasPrefix(verdict, "killed")
}

// read returns the mutants with their headers.
func read(root string, only []string) ([]mutant, error) {
	patches, err := filepath.Glob(filepath.Join(root, "test/mutants/*.patch"))
	if err != nil || len(patches) == 0 {
		return nil, errors.New("no patches in test/mutants")
	}
	var out []mutant
	for _, patch := range patches {
		m := mutant{name: strings.TrimSuffix(filepath.Base(patch), ".patch"), patch: patch}
		if len(only) > 0 && !slices.Contains(only, m.name) {
			continue
		}
		text, err := os.ReadFile(patch) //nolint:gosec // a patch of this repository
		if err != nil {
			return nil, err
		}
		for _, line := range strings.Split(string(text), "\n") {
			if words, ok := strings.CutPrefix(line, "# takes away: "); ok {
				m.takesAway = words
			}
			if words, ok := strings.CutPrefix(line, "# promise: "); ok {
				m.promise = words
			}
			if words, ok := strings.CutPrefix(line, "# kills: "); ok {
				m.kills = append(m.kills, strings.Fields(words))
			}
		}
		odd := func(kill []string) bool {
			return len(kill) < 3 || kill[0] != "go" || kill[1] != "test" || strings.ContainsAny(strings.Join(kill, ""), `'"`)
		}
		if len(m.kills) == 0 || slices.ContainsFunc(m.kills, odd) || m.takesAway == "" || m.promise == "" {
			return nil, fmt.Errorf(`%s: the header wants "# takes away: …", "# promise: …" and "# kills: go test …", without quotes, because no shell reads it`, patch)
		}
		out = append(out, m)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no mutant of these names: %v", only)
	}
	return out, nil
}

// failed matches the first test that has failed, and captures the name of its subtest if that follows at once.
var failed = regexp.MustCompile(`(?m)^(?:--- FAIL: .*\n )?\s*--- FAIL: (\S+)`)

// refused matches the panic with which the model answers a refusal by the permit. From a reconciler's goroutine, it names no test.
var refused = regexp.MustCompile(`(?m)^panic: .* is planned, but the permit refuses`)

// run tests the mutant in the copy. A command that has killed it must pass without it, which go test answers from its cache when
// several mutants name that command.
func (m mutant) run(dir string) (verdict, said string) {
	verdict, said, killer := m.runApplied(dir)
	if killer == nil {
		return verdict, said
	}
	if without, err := goTest(dir, killer); err != nil {
		return "BROKEN: the test fails without the mutant too", without
	}
	return verdict + ", which passes without it", said
}

// runApplied applies the mutant, runs its tests, and reverts it. killer is the command that has failed, or nil.
func (m mutant) runApplied(dir string) (verdict, said string, killer []string) {
	if said, err := output(dir, "git", "apply", "--whitespace=nowarn", m.patch); err != nil {
		return "DOES NOT APPLY", said, nil
	}
	defer func() {
		if said, err := output(dir, "git", "apply", "--whitespace=nowarn", "-R", m.patch); err != nil {
			panic("take back " + m.name + ": " + said)
		}
	}()
	for _, kill := range m.kills {
		said, err := goTest(dir, kill)
		hit := failed.FindStringSubmatch(said)
		switch {
		case strings.Contains(said, "[build failed]") || strings.Contains(said, "[setup failed]"):
			return "BROKEN: does not compile", said, nil
		case err != nil && hit == nil && refused.MatchString(said):
			return "killed by a refusal of the permit", said, kill
		case err != nil && hit == nil:
			return "BROKEN: the tests did not run", said, nil
		case err != nil:
			return "killed by " + hit[1], said, kill
		}
	}
	return "SURVIVED: " + m.takesAway, "", nil
}

// unoptimized halves the time to compile a mutant and its importers, which is most of what a mutant costs.
const unoptimized = "-gcflags=github.com/holdfast-dev/holdfast/...=-N -l -dwarf=false"

func goTest(dir string, kill []string) (string, error) {
	flags := []string{"test", "-trimpath", "-vet=off", "-failfast", "-tags=servers,integration,lab", unoptimized}
	return output(dir, "go", append(flags, kill[2:]...)...)
}

func output(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...) //nolint:gosec // names are constants; arguments come from this repository
	cmd.Dir = dir
	// Git must treat the copy as a plain directory, even inside a checkout.
	cmd.Env = append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	return out.String(), err
}

// treeFiles returns the files of the working tree that git tracks or would add. Some may have been deleted.
func treeFiles(root string) ([]string, error) {
	list, err := output(root, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	return strings.Split(strings.TrimSuffix(list, "\x00"), "\x00"), err
}

func copyTree(root, dir string) error {
	names, err := treeFiles(root)
	if err != nil {
		return err
	}
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(root, name)) //nolint:gosec // a file of this repository
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted in the working tree
		}
		if err != nil {
			return err
		}
		to := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o750); err != nil {
			return err
		}
		if err := os.WriteFile(to, data, 0o600); err != nil {
			return err
		}
	}
	return nil
}
