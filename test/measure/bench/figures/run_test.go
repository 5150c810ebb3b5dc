// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// goodRun returns a run that has every kind of measurement.
func goodRun() Run {
	r := Run{Seed: 7, Rows: lostRows(WithAgents, Hung)}
	r.Rows = append(r.Rows, recovered(ManualTaint, 1, 50000, 50100, 60000, 60000, 68000), censored(StatefulSet, 1, 780*time.Second))
	r.Outages = []Outage{{Commit: "abc", Seed: 7, Timings: "default", T0: time.Unix(0, 0).UTC(), Host: "host-5", Length: time.Hour, After: time.Minute, Interval: 50 * time.Millisecond,
		Writes: 70000, Acked: 60000, Pause: 200 * time.Millisecond, PauseAfter: 100 * time.Millisecond, Gap: 300 * time.Millisecond, Gaps: 500 * time.Millisecond, LongestUnserved: 400 * time.Millisecond}}
	r.Usages = []Usage{
		{Commit: "abc", Seed: 7, Program: Agent, Host: "host-1", Idle: time.Minute, IdleCPU: 500 * time.Millisecond, Span: 20 * time.Minute, CPU: 15 * time.Second, RSS: 19 << 10, Anon: 8 << 10, File: 11 << 10},
		{Commit: "abc", Seed: 7, Program: Leader, Host: "host-2", Idle: time.Minute, IdleCPU: 900 * time.Millisecond, Span: 20 * time.Minute, CPU: 30 * time.Second, RSS: 90 << 10, Anon: 40 << 10, File: 50 << 10},
		{Commit: "abc", Seed: 7, Program: Standby, Host: "host-3", Span: 20 * time.Minute, CPU: 3 * time.Second, RSS: 70 << 10, Anon: 30 << 10, File: 40 << 10},
	}
	return r
}

// lostRows returns thirty rows of hosts that lost their power, and one of a host that hung.
func lostRows(power, hang Kind) (rows []Row) {
	seen := func(row Row, proven int) {
		row.ConfirmAfter, row.Clients, row.Marks[EndpointOut], row.Marks[Detached] = 15*time.Second, 4, 2500*time.Millisecond, row.Marks[Bound]
		for _, m := range ConnectionMarks {
			row.Marks[m] = time.Duration(proven+500) * time.Millisecond
		}
		rows = append(rows, row)
	}
	for i := range 30 {
		seen(recovered(power, i+1, 2000, 4000, 5000, 5100, 6500), 4000)
	}
	seen(recovered(hang, 1, 2000, 20000, 20500, 20600, 22000), 20000)
	return rows
}

func TestResetTime(t *testing.T) {
	r := Row{Clients: 2, Marks: map[Mark]time.Duration{Proven: 4 * time.Second, ConnectionMarks[0]: 3 * time.Second, ConnectionMarks[1]: 4500 * time.Millisecond}}
	if d, ok := r.ResetTime(); d != 500*time.Millisecond || !ok {
		t.Errorf("the last ended %v after the proof, %v; want 0.5 s", d, ok)
	}
	r.Marks[ConnectionMarks[1]] = time.Second
	if d, ok := r.ResetTime(); d != 0 || !ok {
		t.Errorf("both ended before the proof: %v, %v; want 0", d, ok)
	}
	r.Clients = 3
	if _, ok := r.ResetTime(); ok {
		t.Error("one of three has not ended, and all have")
	}
}

func TestPauses(t *testing.T) {
	s := int64(time.Second)
	for name, c := range map[string]struct {
		events        []int64
		longest, down time.Duration
	}{
		"nothing":                {nil, 10 * time.Second, 10 * time.Second},
		"one in the middle":      {[]int64{15 * s}, 5 * time.Second, 10 * time.Second},
		"short ones are no loss": {[]int64{11 * s, 12 * s, 13 * s, 14 * s, 15 * s, 16 * s, 17 * s, 18 * s, 19 * s}, time.Second, 0},
		"at the end":             {[]int64{11 * s, 12 * s, 13 * s, 14 * s, 15 * s, 16 * s, 17 * s}, 3 * time.Second, 3 * time.Second},
		"gaps outside of the period do not count": {[]int64{1 * s, 11 * s, 12 * s, 13 * s, 14 * s, 15 * s, 16 * s, 17 * s, 18 * s, 30 * s}, 2 * time.Second, 2 * time.Second},
	} {
		if longest, down := Pauses(c.events, 10*s, 20*s); longest != c.longest || down != c.down {
			t.Errorf("%s: longest %v, down %v; want %v, %v", name, longest, down, c.longest, c.down)
		}
	}
}

func TestGaps(t *testing.T) {
	s := int64(time.Second)
	for name, c := range map[string]struct {
		turns        []EndpointChange
		longest, sum time.Duration
	}{
		"always ready":                  {[]EndpointChange{{1 * s, true}}, 0, 0},
		"nothing known":                 {nil, 0, 0},
		"two gaps":                      {[]EndpointChange{{1 * s, true}, {11 * s, false}, {12 * s, true}, {14 * s, false}, {17 * s, true}}, 3 * time.Second, 4 * time.Second},
		"from before":                   {[]EndpointChange{{5 * s, false}, {12 * s, true}}, 2 * time.Second, 2 * time.Second},
		"to the end":                    {[]EndpointChange{{5 * s, true}, {18 * s, false}}, 2 * time.Second, 2 * time.Second},
		"a repeated change counts once": {[]EndpointChange{{11 * s, false}, {12 * s, false}, {14 * s, true}}, 3 * time.Second, 3 * time.Second},
		"over before it begins":         {[]EndpointChange{{1 * s, false}, {2 * s, true}}, 0, 0},
	} {
		if longest, sum := Gaps(c.turns, 10*s, 20*s); longest != c.longest || sum != c.sum {
			t.Errorf("%s: longest %v, sum %v; want %v, %v", name, longest, sum, c.longest, c.sum)
		}
	}
}

func TestMarkdownCountsCasesDuringOutage(t *testing.T) {
	r := goodRun()
	from := r.Outages[0].T0
	r.Rows = r.Rows[:4]
	for i, after := range []time.Duration{-time.Second, 0, 60*time.Minute + 59*time.Second, 61 * time.Minute} {
		r.Rows[i].T0 = from.Add(after)
	}
	if text := Markdown("a lab", r); !strings.Contains(text, "; 2 of the 4 other cases were played on other hosts meanwhile.") {
		t.Errorf("the table says:\n%s", text)
	}
}

func TestAppendAndLoadOutagesAndUsages(t *testing.T) {
	want, dir := goodRun(), t.TempDir()
	outages, usages := filepath.Join(dir, "outages.csv"), filepath.Join(dir, "usage.csv")
	for _, o := range append(want.Outages, Outage{Seed: 8}) {
		if err := AppendOutage(outages, o); err != nil {
			t.Fatal(err)
		}
	}
	for _, u := range append(slices.Clone(want.Usages), Usage{Seed: 8}) {
		if err := AppendUsage(usages, u); err != nil {
			t.Fatal(err)
		}
	}
	gotO, err := LoadOutages(outages, 7)
	if err != nil || !reflect.DeepEqual(gotO, want.Outages) {
		t.Errorf("outages are %+v, %v;\nwant %+v", gotO, err, want.Outages)
	}
	gotU, err := LoadUsages(usages, 7)
	if err != nil || !reflect.DeepEqual(gotU, want.Usages) {
		t.Errorf("usages are %+v, %v;\nwant %+v", gotU, err, want.Usages)
	}
	if none, err := LoadOutages(filepath.Join(dir, "none.csv"), 7); err != nil || none != nil {
		t.Errorf("no file: %v, %v; want no rows", none, err)
	}
	if err := os.WriteFile(usages, []byte("commit,seed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadUsages(usages, 7); err == nil || !strings.Contains(err.Error(), "move it away") {
		t.Errorf("other columns: %v, want an error that says what to do", err)
	}
}

func TestMarkdownIsComplete(t *testing.T) {
	run := goodRun()
	young := run.Usages[0]
	young.Span, young.CPU = 3*time.Second, time.Second // the process has just started
	run.Usages = append(run.Usages, young)
	text := Markdown("a machine", run)
	for _, want := range []string{
		"| P1w | 30 | 2.50 s | 2.50 s | 30 | 0.50 s | 0.50 s | 0 |",
		"| agent | host-1 | 19.0 MiB | 8.0 MiB | 11.0 MiB | 0.83 % | 1m0s | 1.25 % | 20m0s |",
		"| standby | host-3 | 70.0 MiB | 30.0 MiB | 40.0 MiB | – | 0s | 0.25 % | 20m0s |",
		"p50 ÷ P1w's", "## Where the time goes: P2w",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}
