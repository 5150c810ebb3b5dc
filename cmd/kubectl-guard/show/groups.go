// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"fmt"
	"slices"
	"strings"
)

// group has the objects whose problems have one reason. The problem is that of the first of them.
type group struct {
	Problem
	objects []string
}

// printGroups writes each reason once, in the order of the problems. It writes nothing if there are none.
func printGroups(p *Page, title string, problems []Problem) {
	if len(problems) > 0 {
		p.Title(title)
		printByReason(p, problems)
	}
}

func printByReason(p *Page, problems []Problem) {
	var groups []group
	for _, problem := range problems {
		i := slices.IndexFunc(groups, func(g group) bool { return g.Reason == problem.Reason })
		if i < 0 {
			i = len(groups)
			groups = append(groups, group{Problem: problem})
		}
		if g := &groups[i]; !slices.Contains(g.objects, problem.Object) {
			g.objects = append(g.objects, problem.Object)
		}
	}
	for _, g := range groups {
		p.Text("  "+g.Reason+": ", p.names(g.objects))
		switch {
		case g.Message == "":
		case len(g.objects) > 1:
			p.Text("      ", "For "+g.Object+": "+g.Message)
		default:
			p.Text("      ", g.Message)
		}
	}
}

// maxNames is how many objects a list names on a page that is not wide.
const maxNames = 4

// ifWide returns a detail, or nothing on a page that is not wide.
func (p *Page) ifWide(detail string) string {
	if p.Wide {
		return detail
	}
	return ""
}

// names lists objects, or the first ones and the number of the rest.
func (p *Page) names(all []string) string {
	if p.Wide || len(all) <= maxNames {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(all[:maxNames-1], ", "), len(all)-maxNames+1)
}
