// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/simulate"
)

// Example writes the built-in example: each failure with Kubernetes alone on the left, and with Holdfast on the right.
func Example(p *Page, e *simulate.Example) {
	for _, line := range e.Setting {
		p.Line("%s", line)
	}
	for i, c := range e.Failures {
		p.Title(fmt.Sprintf("%d. %s", i+1, c.Means))
		sideBySide(p, "KUBERNETES ALONE", "WITH HOLDFAST")
		for row := range max(len(c.Alone.Events), len(c.With.Events)) {
			sideBySide(p, eventAt(c.Alone, row), eventAt(c.With, row))
		}
		sideBySide(p, "=> "+c.Alone.Outcome, "=> "+c.With.Outcome)
		for _, remark := range c.Remarks {
			p.Line("   %s", remark)
		}
	}
	p.Line("")
	for _, note := range e.Notes {
		p.Line("%s", note)
	}
}

func sideBySide(p *Page, left, right string) {
	if right == "" {
		p.Line("   %s", left)
		return
	}
	p.Line("   %-44s%s", left, right)
}

// eventAt returns an event of a course, or "" after the last.
func eventAt(c simulate.Course, i int) string {
	if i >= len(c.Events) {
		return ""
	}
	return fmt.Sprintf("%3.0f s  %s", c.Events[i].After, c.Events[i].What)
}
