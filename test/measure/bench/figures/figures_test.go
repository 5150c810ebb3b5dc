// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func ms(n ...int) []time.Duration {
	var out []time.Duration
	for _, i := range n {
		out = append(out, time.Duration(i)*time.Millisecond)
	}
	return out
}

// recovered returns a row with marks in milliseconds, in the order suspected, proven, bound, mounted, first write.
func recovered(kind Kind, number int, marks ...int) Row {
	r := Row{Commit: "abc", Case: Case{Seed: 7, Kind: kind, Number: number, Renewals: 1}, Timings: "default", T0: time.Date(2026, 5, 4, 12, 0, number, 0, time.UTC),
		Host: "host-1", NewHost: "host-2", Outcome: Recovered, Marks: map[Mark]time.Duration{}}
	for i, m := range []Mark{Suspected, Proven, Bound, Mounted, FirstWrite} {
		r.Marks[m] = time.Duration(marks[i]) * time.Millisecond
	}
	return r
}

func censored(kind Kind, number int, at time.Duration) Row {
	return Row{Commit: "abc", Case: Case{Seed: 7, Kind: kind, Number: number}, T0: time.Unix(0, 0).UTC(), Outcome: Censored, CensoredAt: at, Marks: map[Mark]time.Duration{}}
}

func TestSummarize(t *testing.T) {
	for name, c := range map[string]struct {
		spans         []time.Duration
		p50, p90, max time.Duration
	}{
		"one":              {ms(5), 5, 5, 5},
		"two":              {ms(9, 1), 1, 9, 9},
		"three, unsorted":  {ms(30, 10, 20), 20, 30, 30},
		"ten":              {ms(10, 9, 8, 7, 6, 5, 4, 3, 2, 1), 5, 9, 10},
		"eleven":           {ms(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11), 6, 10, 11},
		"twenty, all same": {slices.Repeat(ms(4), 20), 4, 4, 4},
	} {
		s := Summarize(c.spans, nil)
		if s.P50 != c.p50*time.Millisecond || s.P90 != c.p90*time.Millisecond || s.Max != c.max*time.Millisecond {
			t.Errorf("%s: p50 %v, p90 %v, max %v; want %d, %d and %d ms", name, s.P50, s.P90, s.Max, c.p50, c.p90, c.max)
		}
	}
}

func TestSummarizeCensored(t *testing.T) {
	s := Summarize(ms(1000, 2000), ms(1500))
	if s.N != 3 || s.Seen != 2 || s.P50 != 2*time.Second || !s.p50 {
		t.Errorf("a span censored at 1.5 s leaves 2 s as the median of three: %+v", s)
	}
	if text := s.text(s.Max, s.maxEnd); text != "> 1.50 s" {
		t.Errorf("the longest span is %q, and nothing is known but that it exceeds 1.5 s: %+v", text, s)
	}
	if none := Summarize(nil, nil); none.N != 0 || none.P50 != 0 {
		t.Errorf("no spans: %+v", none)
	}
}

func TestRatios(t *testing.T) {
	base := Summarize(ms(10, 12, 14), nil)
	for name, c := range map[string]struct {
		of        Summary
		base      Summary
		want      float64
		bound, ok bool
	}{
		"by the medians":             {Summarize(ms(600, 1, 900), nil), base, 50, false, true},
		"a lower bound":              {Summarize(nil, []time.Duration{1200 * time.Millisecond}), base, 100, true, true},
		"of nothing":                 {Summary{}, base, 0, false, false},
		"to nothing":                 {base, Summary{}, 0, false, false},
		"to what was never measured": {base, Summarize(nil, ms(700)), 0, false, false},
	} {
		got, bound, ok := c.of.Ratio(c.base)
		if got != c.want || bound != c.bound || ok != c.ok {
			t.Errorf("%s: %v, bound %v, ok %v; want %v, %v, %v", name, got, bound, ok, c.want, c.bound, c.ok)
		}
	}
}

func TestRuleOfThree(t *testing.T) {
	for n, want := range map[int]float64{0: 1, 2: 1, 3: 1, 10: 0.3, 300: 0.01} {
		if got := RuleOfThree(n); math.Abs(got-want) > 1e-9 {
			t.Errorf("none of %d: below %v, want %v", n, got, want)
		}
	}
}

func TestPhases(t *testing.T) {
	rows := []Row{
		recovered(WithoutAgents, 1, 3000, 9000, 9500, 10000, 12000),
		recovered(WithoutAgents, 2, 4000, 5000, 5500, 5200, 9000), // this mark was reached before an earlier one
		censored(WithoutAgents, 3, time.Minute),
	}
	all := Phases(rows)
	var marks []Mark
	share := 0.0
	for _, p := range all {
		marks = append(marks, p.To)
		share += p.Share
		if p.Sum.N != 2 {
			t.Errorf("phase until %s is of %d rows; the censored one has no phases", p.To, p.Sum.N)
		}
	}
	if want := []Mark{Suspected, Proven, Mounted, Bound, FirstWrite}; !slices.Equal(marks, want) {
		t.Errorf("marks %v, want them by their medians: %v", marks, want)
	}
	if math.Abs(share-1) > 1e-9 {
		t.Errorf("the shares add up to %v, want 1", share)
	}
	if all[2].Sum.Max != time.Second || all[3].Sum.P50 != 0 || all[3].Sum.Max != 300*time.Millisecond {
		t.Errorf("mounted took %+v, bound %+v: a mark that was reached before an earlier one ends an empty phase", all[2].Sum, all[3].Sum)
	}
	if most := LongestPhase(all); most.To != Proven && most.To != Suspected {
		t.Errorf("dominant is %+v", most)
	}
	if most := LongestPhase(nil); most.To != "" {
		t.Errorf("nothing dominates in nothing: %+v", most)
	}
}

func TestAppendAndLoad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rows.csv")
	want := []Row{recovered(WithoutAgents, 1, 3000, 9000, 9500, 10000, 12000), censored(StatefulSet, 1, 720*time.Second)}
	want[0].Age, want[0].Pick = 0, 0 // these follow from the seed
	want[0].LeaseAge, want[0].Interleavings = 2500*time.Millisecond, 3
	want[0].ConfirmAfter, want[0].Clients = 15*time.Second, 4
	want[0].Marks[EndpointOut], want[0].Marks["host_reads_end"] = 2*time.Second, 6*time.Second
	for _, r := range want {
		if err := Append(path, r); err != nil {
			t.Fatal(err)
		}
	}
	got, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("read back:\n %+v\nwant:\n %+v", got, want)
	}
}

func TestLoadRefusesInvalidRows(t *testing.T) {
	good := strings.Join(header(), ",") + "\n"
	row := strings.Join(recovered(WithoutAgents, 1, 1, 2, 3, 4, 5).record(), ",") + "\n"
	for name, c := range map[string]struct{ text, says string }{
		"other columns":   {"commit,seed\nabc,7\n", "columns"},
		"not a number":    {good + strings.Replace(row, ",7,", ",seven,", 1), "seed"},
		"another outcome": {good + strings.Replace(row, "recovered", "fine", 1), "outcome"},
		"a row too short": {good + "abc,7\n", "wrong number of fields"},
	} {
		path := filepath.Join(t.TempDir(), "rows.csv")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); err == nil || !strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), "move it away") {
			t.Errorf("%s: %v, want an error that says %q and what to do", name, err, c.says)
		}
	}
	if rows, err := Load(filepath.Join(t.TempDir(), "none.csv")); err != nil || rows != nil {
		t.Errorf("no file: %v, %v; want no rows", rows, err)
	}
}

func TestMissing(t *testing.T) {
	cases := Cases(WithoutAgents, 4, 7)
	rows := []Row{{Case: cases[0]}, {Case: cases[2]}, {Case: Case{Seed: 7, Kind: ManualTaint, Number: 2}}, {Case: Case{Seed: 8, Kind: WithoutAgents, Number: 4}}}
	var numbers []int
	for _, c := range Missing(cases, rows) {
		numbers = append(numbers, c.Number)
	}
	if !slices.Equal(numbers, []int{2, 4}) {
		t.Errorf("missing are %v, want 2 and 4: rows of other kinds and seeds do not count", numbers)
	}
	if len(cases) != 4 {
		t.Error("Missing changed its argument")
	}
}

func TestCasesDependOnSeed(t *testing.T) {
	if !slices.Equal(Cases(WithoutAgents, 10, 7), Cases(WithoutAgents, 10, 7)) {
		t.Error("one seed gives two plans")
	}
	if slices.Equal(Cases(WithoutAgents, 10, 7), Cases(WithoutAgents, 10, 8)) {
		t.Error("two seeds give one plan")
	}
	if Cases(WithoutAgents, 10, 7)[0].Age == Cases(ManualTaint, 10, 7)[0].Age {
		t.Error("two kinds share their moments")
	}
}

func TestCasesSpreadOverLease(t *testing.T) {
	for seed := range uint64(50) {
		taken := map[int64]bool{}
		for _, c := range Cases(ManualTaint, 10, seed) {
			if c.Age < 0 || c.Age >= renewEvery || c.Renewals < 1 || c.Renewals > 2 {
				t.Fatalf("seed %d: case %+v", seed, c)
			}
			taken[int64(c.Age/time.Second)] = true
		}
		if len(taken) != 10 {
			t.Errorf("seed %d: ten cases fall into %d of the ten seconds of a lease", seed, len(taken))
		}
	}
	for _, c := range Cases(WithAgents, 30, 7) {
		if c.Renewals != 0 {
			t.Errorf("with Holdfast nothing is awaited but the age: %+v", c)
		}
	}
}

func TestMarkdown(t *testing.T) {
	var rows []Row
	for i := range 10 {
		rows = append(rows, recovered(WithoutAgents, i+1, 3000, 7000, 7500, 7600, 9000+100*i))
		rows[i].Marks[Detached] = 7200 * time.Millisecond
	}
	rows = append(rows, recovered(Deployment, 1, 50000, 350000, 352000, 700000, 705000), censored(StatefulSet, 1, 720*time.Second))
	text := Markdown("a machine", Run{Seed: 7, Rows: OfSeed(append(rows, Row{Case: Case{Seed: 8, Kind: WithoutAgents}, Outcome: Censored}), 7)})
	for _, want := range []string{
		"| P1 Holdfast, API-only | 10 | 10 | 9.40 s | 9.80 s | 9.90 s | 1.0 | 0 of 10 (at 95 %: below 30 %) |",
		"| B1 stock Deployment, Recreate | 1 | 1 | 705 s | 705 s | 705 s | 75.0 | 0 of 1 (at 95 %: below 100 %) |",
		"| B0 stock StatefulSet | 1 | 0 | > 720 s | > 720 s | > 720 s | > 77 |",
		"seed 7", "`abc`", "- Environment: a machine\n", "What dominates: until proof",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
	rows[4].Interleavings = 1
	if text = Markdown("", Run{Seed: 7, Rows: rows}); !strings.Contains(text, "| 1 of 10 |") {
		t.Errorf("the second writer is not in:\n%s", text)
	}
}
