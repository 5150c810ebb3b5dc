// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/holdfast-dev/holdfast/test/measure/results"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// values are the results of one run, by size and measure.
type values map[cluster.Size]map[measure]float64

// valuesOf reads the values of one manager from the rows.
func valuesOf(path, run, commit string) (values, error) {
	rows, err := results.Read(path)
	if err != nil {
		return nil, err
	}
	all := values{}
	for _, r := range rows {
		if len(r) != len(header) {
			return nil, fmt.Errorf("%s: a row has %d columns, want %d", path, len(r), len(header))
		}
		if r[0] != commit || r[1] != run {
			continue
		}
		var numbers [4]float64
		for i, column := range []int{2, 3, 4, 6} {
			if numbers[i], err = strconv.ParseFloat(r[column], 64); err != nil {
				return nil, fmt.Errorf("%s: column %s: %w", path, header[column], err)
			}
		}
		size := cluster.Size{Hosts: int(numbers[0]), Pods: int(numbers[1]), Apps: int(numbers[2])}
		if all[size] == nil {
			all[size] = map[measure]float64{}
		}
		all[size][measure(r[5])] = numbers[3]
	}
	return all, nil
}

// table returns a table with a column for each size, which marks missed targets.
func (v values) table(columns []cluster.Size) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, s := range columns {
		fmt.Fprintf(w, "\t%d hosts, %d apps", s.Hosts, s.Apps)
	}
	for _, l := range tableRows {
		fmt.Fprintf(w, "\n%s", l.label)
		for _, s := range columns {
			fmt.Fprintf(w, "\t%s", v.cell(l, s))
		}
	}
	fmt.Fprintln(w)
	_ = w.Flush() // writes to memory cannot fail
	return text.String() + v.comparisons()
}

// cell returns a value with its target.
func (v values) cell(l tableRow, size cluster.Size) string {
	got, measured := v[cluster.Size{Hosts: size.Hosts, Pods: size.Pods, Apps: size.Apps}][l.measure]
	most, wanted := l.target(size)
	switch {
	case !measured && wanted:
		return "not measured, at most " + number(most)
	case !measured:
		return "–"
	case !wanted:
		return number(got)
	case got > most:
		return number(got) + ", MISSED: at most " + number(most)
	default:
		return number(got) + ", at most " + number(most)
	}
}

// comparisons describe the use of ten times the hosts with the same guarded apps, which must be less than twice as
// much, and the manager's use compared with kube-controller-manager.
func (v values) comparisons() (text string) {
	if small, big := v[sizes[0]], v[sameApps]; small != nil && big != nil {
		more, longer := big[idleMemory]/small[idleMemory], big[idleCPU]/small[idleCPU]
		missed := ""
		if more >= 2 || longer >= 2 {
			missed = ", MISSED"
		}
		text = fmt.Sprintf("ten times the hosts with the same apps: %.2f times the memory at rest, %.2f times the processor; less than 2%s\n", more, longer, missed)
	}
	for size, of := range v {
		if of[kcmMemory] > 0 {
			text += fmt.Sprintf("beside kube-controller-manager, with %d hosts: %.2f times its memory, %.2f times its processor\n",
				size.Hosts, of[leaderMemory]/of[kcmMemory], of[idleCPU]/of[kcmCPU])
		}
	}
	return text
}

// withComparison adds the size that the smallest one is compared with, if that one and the next are measured.
func withComparison(all []cluster.Size) []cluster.Size {
	if slices.Contains(all, sizes[0]) && slices.Contains(all, sizes[1]) {
		return append(all, sameApps)
	}
	return all
}
