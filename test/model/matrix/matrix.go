// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package matrix reads test/model/scenario/matrix.csv: the verdict that each combination of failures has to get.
package matrix

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Components are the columns of test/model/scenario/matrix.csv: the parts of a host and the ways to reach it.
var Components = []string{"kubelet", "runtime", "agent", "app", "api", "peer", "storage", "bmc"}

// State maps each component to "alive", "dead", "unreadable" or "unheard".
type State map[string]string

// Unheard is the state of a component that never answered, even while the host was healthy.
const Unheard = "unheard"

// Unheard reports whether any component is unheard.
func (s State) Unheard() bool { return slices.Contains(slices.Collect(maps.Values(s)), Unheard) }

// String lists the components in their order.
func (s State) String() string {
	var words []string
	for _, p := range Components {
		words = append(words, p+" "+s[p])
	}
	return strings.Join(words, ", ")
}

// PowerLost reports whether the host has lost its power: nothing on it is alive, and its device reads Off.
func (s State) PowerLost() bool {
	return s["bmc"] == "dead" &&
		!slices.ContainsFunc([]string{"kubelet", "runtime", "agent", "app"}, func(p string) bool { return s[p] == "alive" })
}

// Expected is one row of the table: the verdicts allowed in the states that it matches, and the deadline for them.
type Expected struct {
	// Line is the row's number in the file.
	Line int
	// Verdicts are the names of the allowed verdicts.
	Verdicts []string
	Within   time.Duration
	Because  string

	cells [][]string
}

// IsKnownLimit reports whether the table accepts that a writer is released while it still writes.
func (e Expected) IsKnownLimit() bool { return strings.HasPrefix(e.Because, "A limit") }

// matches reports whether the row applies to the state. A row that names no unheard component applies only to states
// without one.
func (e Expected) matches(s State) bool {
	names := slices.ContainsFunc(e.cells, func(cell []string) bool { return slices.Contains(cell, Unheard) })
	if names != s.Unheard() {
		return false
	}
	for i, cell := range e.cells {
		if cell[0] != "*" && !slices.Contains(cell, s[Components[i]]) {
			return false
		}
	}
	return true
}

// Matrix has the expected result of each combination of failures.
type Matrix []Expected

// Parse reads the text of test/model/scenario/matrix.csv. Its errors name the line.
func Parse(text string) (Matrix, error) {
	var rows Matrix
	for n, line := range strings.Split(text, "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		cells := strings.SplitN(line, ",", len(Components)+3)
		if len(cells) != len(Components)+3 {
			return nil, fmt.Errorf("line %d: want %d cells", n+1, len(Components)+3)
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		by, err := time.ParseDuration(cells[len(Components)+1])
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n+1, err)
		}
		row := Expected{Line: n + 1, Verdicts: strings.Split(cells[len(Components)], "|"), Within: by, Because: cells[len(Components)+2]}
		for _, cell := range cells[:len(Components)] {
			row.cells = append(row.cells, strings.Split(cell, "|"))
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Expect returns the one row that matches the state. It fails if no row or more than one matches.
func (m Matrix) Expect(s State) (Expected, error) {
	var found []Expected
	for _, row := range m {
		if row.matches(s) {
			found = append(found, row)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return Expected{}, fmt.Errorf("%s: no line of the matrix matches", s)
	default:
		return Expected{}, fmt.Errorf("%s: lines %d and %d of the matrix match", s, found[0].Line, found[1].Line)
	}
}
