// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// invariant is the name of an invariant in docs/contributing/invariants.md.
var invariant = regexp.MustCompile(`^I(\d+)$`)

// promiseTable returns a table in Markdown of the promises in the headers of mutants: the tests that hold each one, and
// the mutants that break it. Invariants come first.
func promiseTable(mutants []mutant) string {
	byPromise := map[string][]mutant{}
	var promises []string
	for _, m := range mutants {
		if byPromise[m.promise] == nil {
			promises = append(promises, m.promise)
		}
		byPromise[m.promise] = append(byPromise[m.promise], m)
	}
	number := func(promise string) int {
		if found := invariant.FindStringSubmatch(promise); found != nil {
			n, _ := strconv.Atoi(found[1]) // digits
			return n
		}
		return 1 << 30
	}
	slices.SortFunc(promises, func(a, b string) int { return cmp.Or(number(a)-number(b), strings.Compare(a, b)) })
	var out strings.Builder
	out.WriteString("| promise | tests that fail without it | mutants |\n|---|---|---|\n")
	for _, promise := range promises {
		var tests []string
		for _, m := range byPromise[promise] {
			tests = append(tests, m.testNames()...)
		}
		slices.Sort(tests)
		fmt.Fprintf(&out, "| %s | %s | %d |\n", promise, strings.Join(slices.Compact(tests), ", "), len(byPromise[promise]))
	}
	return out.String()
}

// alternative matches one test in the pattern of -run. A bar within parentheses belongs to it.
var alternative = regexp.MustCompile(`(\([^)]*\)|[^|])+`)

// testNames returns the tests that must fail with the mutant, or their packages where no test is named.
func (m mutant) testNames() []string {
	var out []string
	for _, kill := range m.kills {
		names := kill[len(kill)-1]
		if i := slices.Index(kill, "-run"); i >= 0 && i+1 < len(kill) {
			names = kill[i+1]
		}
		for _, name := range alternative.FindAllString(strings.Trim(names, "'\""), -1) {
			out = append(out, "`"+strings.ReplaceAll(strings.Trim(name, "^$"), "|", `\|`)+"`")
		}
	}
	return out
}
