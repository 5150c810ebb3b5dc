// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// peer returns a row with durations in seconds.
func peer(kind Kind, fault string, number int, newHost string, observed, pause, off float64) PeerRow {
	seconds := func(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }
	return PeerRow{Commit: "abc", PeerCase: PeerCase{Case{Seed: 7, Kind: kind, Number: number}, fault}, T0: time.Date(2026, 5, 4, 12, 0, number, 0, time.UTC),
		Host: "host-1", NewHost: newHost, LeaseAge: seconds(3), Observed: seconds(observed), Pause: seconds(pause), SwitchedOff: seconds(off)}
}

func TestPeerCasesTakeTurns(t *testing.T) {
	cases := PeerCases(PowerOff, map[Kind]int{Holdfast: 2, Medik8sFastest: 2, Medik8sDocumented: 1}, 7)
	var order []string
	for _, c := range cases {
		order = append(order, c.String())
	}
	want := []string{"holdfast power-off case 1", "nhc-far-fastest power-off case 1", "nhc-far-documented power-off case 1",
		"holdfast power-off case 2", "nhc-far-fastest power-off case 2"}
	if !reflect.DeepEqual(order, want) {
		t.Errorf("order %q, want %q", order, want)
	}
	if cases[0].Age != cases[2].Age || cases[0].Age == cases[3].Age {
		t.Errorf("lease ages %s, %s and %s of cases 1, 1 and 2: want the same for the same number only", cases[0].Age, cases[2].Age, cases[3].Age)
	}
	left := MissingPeers(cases, []PeerRow{peer(Medik8sFastest, PowerOff, 1, "host-2", 60, 60, 0), peer(Holdfast, KillKubelet, 1, "", 400, 0, 0)})
	if len(left) != 4 || left[1].Kind != Medik8sDocumented {
		t.Errorf("with one case done, %v are left", left)
	}
}

func TestAppendAndLoadPeers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rows.csv")
	rows := []PeerRow{peer(Holdfast, KillKubelet, 1, "", 420, 0.1, 0), peer(Medik8sFastest, KillKubelet, 1, "host-2", 80, 28, 51)}
	other := peer(Holdfast, PowerOff, 1, "host-2", 13, 13, 4)
	other.Seed = 8
	for _, r := range append(rows, other) {
		if err := AppendPeer(path, r); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := LoadPeers(path, 7); err != nil || !reflect.DeepEqual(got, rows) {
		t.Errorf("loaded %+v (%v), want %+v", got, err, rows)
	}
}

func TestPeersMarkdown(t *testing.T) {
	rows := []PeerRow{
		peer(Holdfast, PowerOff, 1, "host-2", 15.2, 15.2, 4), peer(Holdfast, PowerOff, 2, "host-2", 6.8, 6.8, 4), peer(Holdfast, PowerOff, 3, "host-2", 13.2, 13.2, 4),
		peer(Holdfast, KillKubelet, 1, "", 420, 0.06, 0),
		peer(Medik8sFastest, PowerOff, 1, "", 600, 600, 0),
		peer(Medik8sFastest, KillKubelet, 1, "host-2", 80, 28.3, 51.7),
	}
	text, err := PeersMarkdown("two CPUs", rows)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\n| Holdfast, defaults | 13.2 s (6.8 s to 15.2 s, 3 cases) | 0.1 s: it runs on (observed for 420 s) |\n",
		"\n| NHC + FAR, fastest settings | more than 600 s | 28.3 s: its host is switched off after 51.7 s |\n",
		"\n| NHC + FAR, as documented | not measured | not measured |\n\nTwo hosts never wrote at the same time.\n\n",
		"--seed 7'", "`abc`, 2026-05-04\n" + EnvironmentPrefix + "two CPUs\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
	rows[0].Interleavings = 2
	if text, _ := PeersMarkdown("", rows); !strings.Contains(text, "wrote 2 times after") {
		t.Errorf("the report hides two writers:\n%s", text)
	}
}
