// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"time"
)

//go:embed peers.md.tmpl
var peersTemplate string

// peerNames are the kinds' names in the report.
var peerNames = map[Kind]string{
	Holdfast:          "Holdfast, defaults",
	Medik8sFastest:    "NHC + FAR, fastest settings",
	Medik8sDocumented: "NHC + FAR, as documented",
}

// PeersMarkdown returns the report of the comparison for the rows of a seed, of which there is at least one.
// description is the line that describes the lab and the machine.
func PeersMarkdown(description string, rows []PeerRow) (string, error) {
	var table strings.Builder
	var commits []string
	interleavings := 0
	for _, r := range rows {
		commits, interleavings = append(commits, "`"+r.Commit+"`"), interleavings+r.Interleavings
	}
	slices.Sort(commits)
	for _, k := range Peers {
		lost, dead := peersOf(rows, k, PowerOff), peersOf(rows, k, KillKubelet)
		fmt.Fprintf(&table, "| %s | %s | %s |\n", peerNames[k], pauses(lost), pauses(dead)+afterwards(dead))
	}
	t, err := template.New("peers").Parse(peersTemplate)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = t.Execute(&out, map[string]any{"Seed": rows[0].Seed, "Commits": strings.Join(slices.Compact(commits), ", "), "Date": rows[0].T0.Format(time.DateOnly),
		"Environment": EnvironmentPrefix + description, "Table": table.String(), "Interleavings": interleavings})
	return out.String(), err
}

func peersOf(rows []PeerRow, k Kind, fault string) []PeerRow {
	return slices.DeleteFunc(slices.Clone(rows), func(r PeerRow) bool { return r.Kind != k || r.Fault != fault })
}

// pauses describes how long nobody wrote.
func pauses(rows []PeerRow) string {
	var all []time.Duration
	for _, r := range rows {
		if r.Fault == PowerOff && r.NewHost == "" {
			return "more than " + tenths(r.Observed)
		}
		all = append(all, r.Pause)
	}
	switch s := Summarize(all, nil); s.N {
	case 0:
		return "not measured"
	case 1:
		return tenths(s.P50)
	default:
		return fmt.Sprintf("%s (%s to %s, %d cases)", tenths(s.P50), tenths(slices.Min(all)), tenths(s.Max), s.N)
	}
}

// afterwards says what became of the living applications after their kubelets had died.
func afterwards(rows []PeerRow) string {
	off := slices.IndexFunc(rows, func(r PeerRow) bool { return r.SwitchedOff > 0 })
	switch {
	case len(rows) == 0:
		return ""
	case off < 0:
		return fmt.Sprintf(": it runs on (observed for %s)", tenths(rows[0].Observed))
	default:
		return fmt.Sprintf(": its host is switched off after %s", tenths(rows[off].SwitchedOff))
	}
}

func tenths(d time.Duration) string {
	if d >= 100*time.Second {
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
