// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package recording

import (
	"fmt"
	"slices"
	"strings"
)

// String returns the example as a page: each failure with Kubernetes alone on the left, and with Holdfast on the right.
func (e *Example) String() string {
	lines := slices.Clone(e.Setting)
	for i, c := range e.Failures {
		lines = append(lines, "", fmt.Sprintf("%d. %s", i+1, c.Means), sideBySide("KUBERNETES ALONE", "WITH HOLDFAST"))
		for row := range max(len(c.Alone.Events), len(c.With.Events)) {
			lines = append(lines, sideBySide(c.Alone.eventAt(row), c.With.eventAt(row)))
		}
		lines = append(lines, sideBySide("=> "+c.Alone.Outcome, "=> "+c.With.Outcome))
		for _, remark := range c.Remarks {
			lines = append(lines, "   "+remark)
		}
	}
	return strings.Join(slices.Concat(lines, []string{""}, e.Notes), "\n") + "\n"
}

func sideBySide(left, right string) string {
	return strings.TrimRight(fmt.Sprintf("   %-44s%s", left, right), " ")
}

// eventAt returns an event of a course, or "" after the last.
func (c Course) eventAt(i int) string {
	if i >= len(c.Events) {
		return ""
	}
	return fmt.Sprintf("%3.0f s  %s", c.Events[i].After, c.Events[i].What)
}
