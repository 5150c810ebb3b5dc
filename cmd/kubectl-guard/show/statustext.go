// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

const problemsTitle = "What cannot be guarded, observed or fenced"

// Print writes the status as text: what deviates, or on a wide page every app and node.
func (st Status) Print(p *Page, s *cluster.State) {
	p.Title(st.headline(s))
	for _, w := range st.Warnings {
		p.Warn(w)
	}
	printGroups(p, "Down", downApps(s))
	st.printIncidents(p, s)
	if p.Wide {
		st.printNotStarted(p)
		st.printTables(p)
		printObservations(p, s, st.Observed)
	} else {
		st.printDeviations(p, s)
	}
	if st.ManagerVersion != "" {
		p.Title("The manager runs Holdfast " + st.ManagerVersion + ".")
	}
}

func (st Status) printIncidents(p *Page, s *cluster.State) {
	held := 0
	for _, summary := range st.Incidents {
		held += len(summary.Held)
	}
	switch {
	case p.Wide || held+len(st.HeldVolumes) > 0:
		p.Title(heldTitle(held, len(st.HeldVolumes)))
	case len(st.Incidents) > 0:
		p.Title("Open incidents")
	}
	printHeldVolumes(p, st.HeldVolumes)
	for _, summary := range st.Incidents {
		summary.print(p, s)
	}
}

func (summary IncidentSummary) print(p *Page, s *cluster.State) {
	head := fmt.Sprintf("%s is %s", summary.Host, summary.Verdict)
	if summary.Since != nil {
		head += ", for " + s.Age(*summary.Since)
	}
	if summary.StaleFor != "" {
		head += fmt.Sprintf(" (not updated for %s)", summary.StaleFor)
	}
	p.Line("")
	if summary.Blocked != "" {
		p.Warn("  " + head + ": it needs you (" + summary.Blocked + ")")
	} else {
		p.Line("  %s", head)
	}
	if len(summary.WithoutTraffic) > 0 {
		p.Warn("    These pods answer and get no traffic: " + p.names(summary.WithoutTraffic))
		p.Line("    Repair the kubelet, or give their apps mode Enforce and onKubeletFailure.traffic Keep.")
	}
	for _, row := range [][2]string{{"held", p.names(summary.Held)}, {"why", summary.Why}, {"next", summary.Next},
		{"more", "kubectl guard explain " + summary.Incident}} {
		if row[1] != "" {
			p.Text(fmt.Sprintf("    %-5s ", row[0]), row[1])
		}
	}
}

func (st Status) printNotStarted(p *Page) {
	waiting := slices.DeleteFunc(slices.Clone(st.Apps), func(a App) bool { return a.NotStarted == "" })
	if len(waiting) > 0 {
		p.Title("Pods that do not start")
	}
	for _, a := range waiting {
		p.Line("  %s: %s", a.Name, a.NotStarted)
	}
}

func (st Status) printTables(p *Page) {
	p.Title("Apps")
	var rows [][]string
	for _, a := range st.Apps {
		rows = append(rows, []string{a.Name, a.Mode, a.Healthy, a.Protected, fmt.Sprint(a.Held), a.Verdict, string(a.IfHostDies), a.StaleFor})
	}
	p.Table([]string{"NAME", "MODE", "HEALTHY", "PROTECTED", "HELD", "VERDICT", "IF A NODE DIES", "OLD"}, rows)
	if len(rows) == 0 {
		p.Line("  there is no GuardedStatefulApp, so nothing is guarded: kubectl guard scan lists what could be")
		return
	}
	p.Title("Nodes with guarded pods, and what would happen if each died now")
	rows = nil
	for _, h := range st.Hosts {
		rows = append(rows, []string{h.Name, fmt.Sprint(h.Pods), h.Verdict, h.IfLost})
	}
	p.Table([]string{"NODE", "PODS", "VERDICT", "IF IT DIED"}, rows)
	if len(st.Problems) > 0 {
		p.Title(problemsTitle)
	}
	for _, problem := range st.Problems {
		p.Line("  %s: %s: %s", problem.Object, problem.Reason, problem.Message)
	}
}
