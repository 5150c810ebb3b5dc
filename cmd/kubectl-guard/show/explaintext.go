// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// Print writes the explanation as text.
func (e Explanation) Print(p *Page, s *cluster.State) {
	for _, w := range e.Warnings {
		p.Warn(w)
	}
	for _, i := range e.Incidents {
		i.print(p, s)
	}
	if e.App != nil {
		e.App.print(p, s, len(e.Incidents) == 0)
	}
	if e.Host != nil {
		e.Host.print(p, s)
	}
}

func (i Incident) print(p *Page, s *cluster.State) {
	over := v1alpha1.IncidentStep(i.Step).Over()
	head := fmt.Sprintf("%s is %s", i.Host, i.Verdict)
	if over {
		head = fmt.Sprintf("The incident of %s is over (%s)", i.Host, i.Step)
	} else if means := cmp.Or(i.Means, meanings[i.Verdict]); means != "" {
		head += ": " + means
	}
	p.Title(head)
	rows := [][2]string{{"held", p.names(i.Held)}, {"why", i.Why}, {"rule", p.ifWide(i.Rule)}, {"proof", i.Proof}, {"doing", p.ifWide(i.Doing)},
		{"next", i.Next}, {"step", i.Step}, {"incident", i.Incident}}
	if over {
		rows = [][2]string{{"what", i.Summary}, {"ended", i.Why}, {"rule", p.ifWide(i.Rule)}, {"next", i.Next}, {"incident", i.Incident}, {"history", "kubectl guard timeline " + i.Incident}}
	}
	if i.Since != nil {
		rows = slices.Insert(rows, 1, [2]string{"since", s.Age(*i.Since) + " ago"})
	}
	if i.StaleFor != "" {
		rows = append(rows, [2]string{"old", "not updated for " + i.StaleFor})
	}
	if !p.Wide && len(i.Evidence) > 0 {
		rows = append(rows, [2]string{"evidence", "kubectl guard explain " + i.Incident + " -o wide"})
	}
	p.pairs(rows)
	printProblems(p, i.Warnings)
	if len(i.Help) > 0 {
		p.Title("What you can do")
	}
	for _, step := range i.Steps {
		p.Text("  - ", step.Text)
		if step.Command != "" {
			p.Line("      %s", step.Command)
		}
	}
	if len(i.Held) > 0 {
		p.Line("  Do not delete the pods by force, nor the Node: two pods could then write to one volume.")
	}
	printInEnforce(p, i.InEnforce)
	if p.Wide {
		printEvidence(p, s, i.Evidence)
		i.printReasons(p)
	}
}

func (i Incident) printReasons(p *Page) {
	var rows [][]string
	for _, f := range i.Others {
		rows = append(rows, []string{f.Rule, f.Says, f.Because})
	}
	if len(rows) > 0 {
		p.Title("Other rules that apply")
		p.Table([]string{"RULE", "VERDICT", "BECAUSE"}, rows)
	}
	rows = nil
	for _, d := range i.Settings {
		rows = append(rows, []string{d.Setting, d.Value, strings.Join(d.By, ", ")})
	}
	if len(rows) > 0 {
		p.Title("Settings for this node, and who asks for them")
		p.Table([]string{"SETTING", "VALUE", "BY"}, rows)
	}
}

func printEvidence(p *Page, s *cluster.State, evidence []v1alpha1.EvidenceRecord) {
	if len(evidence) == 0 {
		return
	}
	p.Title("Evidence")
	var rows [][]string
	for _, e := range evidence {
		rank := e.Rank
		if rank == "None" {
			rank = ""
		}
		rows = append(rows, []string{e.Source, s.Age(e.ObservedAt), rank, e.Reading})
	}
	p.Table([]string{"SOURCE", "AGE", "LAST SHOWED", "READING"}, rows)
}

// withItsDevice names the line for a dark host. It continues the line "if it died".
const withItsDevice = "with its BMC"

func (a AppState) print(p *Page, s *cluster.State, alone bool) {
	p.Title("App " + a.Name)
	p.pairs([][2]string{{"verdict", cmp.Or(a.Verdict, "none")}, {"healthy", a.Healthy}, {"held", Plural(a.Held, "pod")}, {"mode", a.Mode}, {"if it died", a.Forecast},
		{withItsDevice, a.IfDark}, {"old", a.StaleFor}})
	printProblems(p, a.Problems)
	for _, f := range a.Findings {
		p.Text("  - ", f.Reason+": "+f.Message)
		if f.Fix != "" {
			p.Line("      %s", f.Fix)
		}
	}
	if alone && p.Wide { // otherwise the incident has it
		printEvidence(p, s, a.Evidence)
	}
	if a.Past == nil || len(a.Past) > 0 {
		p.Title("Last incidents")
	}
	if a.Past == nil {
		p.Line("  You may not read incidents. Ask an administrator for the ClusterRole holdfast-view in the whole cluster.")
	}
	for _, past := range a.Past {
		past.print(p, "  - ")
	}
}

func (h HostState) print(p *Page, s *cluster.State) {
	if !p.Wide {
		h.IfLost, h.IfDark = ifLost(s, h.Name, inBrief), ifDark(s, h.Name, inBrief)
	}
	p.Title("Node " + h.Name)
	p.pairs([][2]string{{"verdict", h.Verdict}, {"guarded", Plural(h.Pods, "pod")}, {"if it died", h.IfLost},
		{withItsDevice, h.IfDark}, {"drill", h.Drill}, {"past", p.names(h.Past)}})
	printProblems(p, h.Problems)
}

func printProblems(p *Page, problems []Problem) {
	if len(problems) > maxNames && !p.Wide {
		printByReason(p, problems)
		return
	}
	for _, problem := range problems {
		p.Text("  - ", problem.Object+": "+problem.Reason+": "+problem.Message)
	}
}
