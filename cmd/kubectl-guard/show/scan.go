// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/scan"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// Scan is the workloads with volumes of their own, and what a failure would do to them.
type Scan struct {
	Warnings  []string   `json:"warnings,omitempty"`
	Workloads []scan.Row `json:"workloads"`
	// LeftOut counts the workloads that have only shares with other writers, or only read.
	LeftOut int `json:"leftOut,omitempty"`
	where   string
	// hint says how to guard the rest. It is empty if there is no rest.
	hint string
	// old is true if no manager keeps the forecasts up to date.
	old bool
}

// NewScan judges the workloads that have a disk, or are the only writer of a share.
func NewScan(found *scan.Found, s *cluster.State) Scan {
	out := Scan{Warnings: found.Warnings, Workloads: []scan.Row{}, where: found.Where(), old: s.Old() != ""}
	apps := stateful.IndexApps(s.Apps)
	out.Warnings = append(out.Warnings, found.CommonShares(found.Workloads, apps)...)
	for _, w := range found.Workloads {
		if !w.HasDisk() && !found.WritesAlone(w) {
			out.LeftOut++
			continue
		}
		out.Warnings = append(out.Warnings, found.Copies(w, apps)...)
		row := found.Judge(w, apps.Of(w), s)
		out.Workloads = append(out.Workloads, row)
		if len(row.Apps) == 0 && row.NotCovered == "" {
			out.hint = "kubectl guard add --all -A"
			if found.Namespace != "" {
				out.hint = "kubectl guard add --all -n " + w.Namespace
			}
		}
	}
	if old := s.Old(); old != "" && len(s.Apps) > 0 {
		out.Warnings = append(out.Warnings, old)
	}
	return out
}

// Print writes the scan as text.
func (s Scan) Print(p *Page) {
	for _, w := range s.Warnings {
		p.Warn(w)
	}
	p.Title("Workloads with volumes of their own in " + s.where)
	if len(s.Workloads) == 0 {
		p.Line("  there are none")
		s.printLeftOut(p)
		return
	}
	var rows [][]string
	used := map[scan.Outcome]bool{}
	for _, r := range s.Workloads {
		used[r.IfHostDies], used[r.IfKubeletDies] = true, true
		rows = append(rows, []string{r.Namespace, r.Workload.String(), strconv.Itoa(r.Pods), strconv.Itoa(r.Hosts),
			cmp.Or(string(r.IfHostDies), "-"), cmp.Or(string(r.IfKubeletDies), "-"), describeApps(r)})
	}
	p.Table([]string{"NAMESPACE", "WORKLOAD", "PODS", "NODES", "IF A NODE DIES", "IF A KUBELET DIES", "APP"}, rows)
	s.printLeftOut(p)
	var legend [][2]string
	for _, m := range scan.Meanings {
		if used[m.Outcome] {
			legend = append(legend, [2]string{string(m.Outcome), m.Means})
		}
	}
	if len(legend) > 0 {
		p.Title("What becomes of a pod on that node")
		p.pairs(legend)
	}
	if slices.ContainsFunc(s.Workloads, func(r scan.Row) bool { return r.Hosts > 1 }) {
		p.Line("  Pods on other nodes run on. An application that replicates its data may fail over to them.")
	}
	if !s.old {
		s.printDark(p)
	}
	if s.hint != "" {
		p.Title("Next")
		p.Line("  %s prints a GuardedStatefulApp in mode Observe for each workload without one.", s.hint)
	}
}

// printDark writes the apps' forecasts for a dark host, and each remedy once.
func (s Scan) printDark(p *Page) {
	var rows [][]string
	var remedies [][2]string
	for _, r := range s.Workloads {
		for _, app := range r.Apps {
			f := app.IfHostGoesDark
			if f == nil || app.Refused {
				continue
			}
			outcome := string(f.Outcome)
			if app.Mode == v1alpha1.ModeObserve {
				outcome = "in Enforce: " + outcome
			}
			rows = append(rows, []string{r.Namespace + "/" + app.Name, outcome, f.Step})
			if remedy := [2]string{f.Step, f.Remedy}; f.Step != "" && !slices.Contains(remedies, remedy) {
				remedies = append(remedies, remedy)
			}
		}
	}
	if len(rows) > 0 {
		p.Title("If a node dies together with its BMC or hypervisor")
		p.Table([]string{"APP", "OUTCOME", "STEP"}, rows)
	}
	if len(remedies) > 0 {
		p.Title("The step to a failover")
		p.pairs(remedies)
	}
}

func (s Scan) printLeftOut(p *Page) {
	if s.LeftOut > 0 {
		p.Line("  Workloads that are left out, because they only read or write to a share with others: %d.", s.LeftOut)
	}
}

func describeApps(r scan.Row) string {
	if len(r.Apps) == 0 && r.NotCovered != "" {
		return "none (" + r.NotCovered + ")"
	}
	var words []string
	for _, app := range r.Apps {
		state := string(app.Mode)
		switch {
		case app.Refused:
			state = "not accepted"
		case app.Mode == v1alpha1.ModeObserve && app.IfHostDies != nil:
			state += "; in Enforce: " + string(app.IfHostDies.Outcome)
		}
		words = append(words, fmt.Sprintf("%s (%s)", app.Name, state))
	}
	return cmp.Or(strings.Join(words, ", "), "none")
}
