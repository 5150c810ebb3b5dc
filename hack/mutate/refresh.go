// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/pmezard/go-difflib/difflib"
)

// stale returns the mutants whose patches do not apply.
func stale(root string, mutants []mutant) []mutant {
	return slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool {
		_, err := output(root, "git", "apply", "--check", "--whitespace=nowarn", m.patch)
		return err == nil
	})
}

func check(root string, mutants []mutant) error {
	var names []string
	for _, m := range stale(root, mutants) {
		names = append(names, m.name)
	}
	if len(names) > 0 {
		return fmt.Errorf("these mutants no longer apply, so run make mutate-refresh: %s", strings.Join(names, " "))
	}
	return nil
}

// refresh rewrites the patches that do not apply. Unlike a three-way merge, it follows code into other files and is not
// stopped by changes of neighbouring lines.
func refresh(root string, mutants []mutant) error {
	names, err := treeFiles(root)
	if err != nil {
		return err
	}
	sources := map[string][]string{}
	for _, name := range names {
		if text, err := os.ReadFile(filepath.Join(root, name)); err == nil && !strings.HasSuffix(name, "_test.go") { //nolint:gosec // a file of this repository
			sources[name] = slices.Collect(strings.Lines(string(text)))
		}
	}
	var failures []error
	for _, m := range stale(root, mutants) {
		old, err := os.ReadFile(m.patch)
		if err != nil {
			return err
		}
		merged, err := merge(string(old), sources)
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", m.name, err))
			continue
		}
		if err := os.WriteFile(m.patch, []byte(merged), 0o600); err != nil { //nolint:gosec // a patch of this repository
			return err
		}
		fmt.Println("merged", m.name)
	}
	return errors.Join(failures...)
}

// edit is one run of changed lines in a patch, with the unchanged lines around it.
type edit struct {
	file                          string
	before, removed, added, after []string
}

// parse returns a patch's header and its edits.
func parse(patch string) (header string, edits []*edit) {
	header, body, _ := strings.Cut(patch, "diff --git ")
	var file string
	var context []string
	var last *edit // of this hunk
	for line := range strings.Lines(body) {
		switch {
		case strings.HasPrefix(line, "+++ b/"):
			file = strings.TrimSpace(line[len("+++ b/"):])
		case strings.HasPrefix(line, "@@"), strings.HasPrefix(line, "--- a/"):
			context, last = nil, nil
		case file == "":
		case line[0] == ' ', line == "\n":
			context = append(context, strings.TrimPrefix(line, " "))
			if last != nil {
				last.after = context
			}
		case line[0] == '-', line[0] == '+':
			if last == nil || len(context) > 0 {
				last = &edit{file: file, before: context}
				edits, context = append(edits, last), nil
			}
			if line[0] == '-' {
				last.removed = append(last.removed, line[1:])
			} else {
				last.added = append(last.added, line[1:])
			}
		}
	}
	return header, edits
}

// merge returns the patch with each edit at the place that its lines have now.
func merge(patch string, sources map[string][]string) (string, error) {
	header, edits := parse(patch)
	now := maps.Clone(sources)
	changed := map[string]bool{}
	for _, e := range edits {
		file, at, err := e.locate(now)
		if err != nil {
			return "", err
		}
		now[file], changed[file] = slices.Concat(now[file][:at], e.added, now[file][at+len(e.removed):]), true
	}
	for _, file := range slices.Sorted(maps.Keys(changed)) {
		diff, err := difflib.GetUnifiedDiffString(difflib.UnifiedDiff{A: sources[file], B: now[file], FromFile: "a/" + file, ToFile: "b/" + file, Context: 3})
		if err != nil {
			return "", err
		}
		header += fmt.Sprintf("diff --git a/%s b/%s\n%s", file, file, diff)
	}
	return header, nil
}

// locate finds the one place that has the removed lines and the most of the lines around them. Between equals, the edit's
// own file wins. Blanks do not count.
func (e *edit) locate(sources map[string][]string) (file string, at int, err error) {
	best, equals := -1, 0
	for name, lines := range sources {
		if filepath.Ext(name) != filepath.Ext(e.file) {
			continue
		}
		for i := range len(lines) - len(e.removed) + 1 {
			if !slices.EqualFunc(lines[i:i+len(e.removed)], e.removed, sameLine) {
				continue
			}
			score := 2 * (matching(e.before, lines[:i], true) + matching(e.after, lines[i+len(e.removed):], false))
			if len(e.removed) == 0 && score == 0 {
				continue
			}
			if name == e.file {
				score++
			}
			if score > best {
				file, at, best, equals = name, i, score, 0
			} else if score == best {
				equals++
			}
		}
	}
	switch {
	case best < 0:
		return "", 0, fmt.Errorf("the lines that it changes in %s are gone. Correct them in the patch, and run this again:\n%s", e.file, strings.Join(e.removed, ""))
	case equals > 0:
		return "", 0, fmt.Errorf("the lines that it changes in %s are in %d places now. Correct the lines around them in the patch, and run this again", e.file, equals+1)
	}
	return file, at, nil
}

// matching counts the equal lines at the beginning of both lists, or at their end. Lines without a letter say nothing.
func matching(a, b []string, atEnd bool) (n int) {
	for i := range min(len(a), len(b)) {
		x, y := a[i], b[i]
		if atEnd {
			x, y = a[len(a)-1-i], b[len(b)-1-i]
		}
		if !sameLine(x, y) {
			break
		}
		if strings.ContainsFunc(x, unicode.IsLetter) {
			n++
		}
	}
	return n
}

func sameLine(a, b string) bool { return slices.Equal(strings.Fields(a), strings.Fields(b)) }
