// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/simulate"
)

// Simulation writes what would happen if a host failed.
func Simulation(p *Page, s *cluster.State, r *simulate.Result) {
	for _, w := range warnings(s) {
		p.Warn(w)
	}
	p.Title(r.Outcome)
	for _, remedy := range r.Remedies {
		p.Line("  To change that: %s", remedy)
	}
	var rows [][]string
	for _, e := range r.Events {
		rows = append(rows, []string{fmt.Sprintf("%.1f s", e.After), e.What})
	}
	p.Table([]string{"AFTER", "WHAT HAPPENS"}, rows)
	for _, note := range r.Notes {
		p.Line("  %s", note)
	}
}
