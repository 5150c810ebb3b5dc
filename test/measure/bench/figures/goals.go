// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Run has all measurements of one seed.
type Run struct {
	Seed    uint64
	Rows    []Row
	Outages []Outage
	Usages  []Usage
}

// Goal bounds the time from the fault to the first write on another host, without the application's start. P50 is zero
// if the goal has no median.
type Goal struct {
	Name     string
	P50, Max time.Duration
}

// GoalOf returns the goal of a kind in which Holdfast recovers the application. confirmAfter is the guard's waiting
// time before a hung host is fenced.
func GoalOf(k Kind, confirmAfter time.Duration) Goal {
	switch {
	case k.Hangs():
		return Goal{Name: "P2", Max: confirmAfter + 6*time.Second}
	case k.HasAgents():
		return Goal{Name: "P1", P50: 6 * time.Second, Max: 12 * time.Second}
	default:
		return Goal{Name: "P3", Max: 15 * time.Second}
	}
}

// String describes the limits.
func (g Goal) String() string {
	text := "at most " + seconds(g.Max)
	if g.P50 > 0 {
		text = "p50 at most " + seconds(g.P50) + ", " + text
	}
	return g.Name + ", " + text
}

// Limits of the other goals.
const (
	endpointWithin = 3 * time.Second
	resetWithin    = 2 * time.Second
	outageOf       = time.Hour
	gapWithin      = time.Second
	agentMemory    = 20 << 10 // KiB
	managerMemory  = 200 << 10
	agentShare     = 0.01
	minCases       = 30 // cases of P1

	minAge = time.Minute // a younger process has done little but start
)

// Outcome of a goal.
const (
	holds     = "holds"
	missed    = "**missed**"
	undecided = "undecided"
)

// GoalResult is the result of one goal.
type GoalResult struct {
	Goal, Wanted, Measured string
	N                      int
	// Outcome is holds, missed, or undecided with the reason.
	Outcome string
}

// GoalResults checks all goals of a run. A goal without measurements is undecided.
func GoalResults(r Run) []GoalResult {
	return []GoalResult{failover(r.Rows, WithAgentsPrompt), failover(r.Rows, HungPrompt), failover(r.Rows, WithAgents), failover(r.Rows, Hung), endpoints(withAgents(r.Rows)), resets(withAgents(r.Rows)),
		kubeletOutage(r.Outages), baselines(r.Rows), memory(r.Usages, []Program{Agent}, agentMemory), processor(r.Usages), memory(r.Usages, []Program{Leader, Standby}, managerMemory)}
}

// withAgents returns the rows of all kinds with agents.
func withAgents(rows []Row) []Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return !r.Kind.HasAgents() })
}

// decide returns the outcome from the reasons for a miss and the reasons for an undecided goal.
func (v GoalResult) decide(broken bool, doubts ...string) GoalResult {
	doubts = slices.DeleteFunc(doubts, func(d string) bool { return d == "" })
	switch {
	case v.N == 0:
		v.Outcome, v.Measured = undecided+": not measured", "–"
	case broken:
		v.Outcome = missed
	case len(doubts) > 0:
		v.Outcome = undecided + ": " + strings.Join(doubts, ", ")
	default:
		v.Outcome = holds
	}
	return v
}

// failover checks P1 or P2: the time until the application could start on another host.
func failover(rows []Row, k Kind) GoalResult {
	rows = Of(rows, k)
	goal := goalForRows(k, rows)
	there, _ := summarizeSpans(rows, Row.StartableAfter)
	doubt := ""
	if goal.Name == "P1" && len(rows) < minCases {
		doubt = fmt.Sprintf("N is below %d", minCases)
	}
	v := GoalResult{Goal: goal.Name, N: len(rows), Wanted: string(k) + ": " + strings.TrimPrefix(goal.String(), goal.Name+", "),
		Measured: there.words()}
	if k.Hangs() {
		v.Wanted += " (confirmAfter + 6 s)"
	}
	v = v.decide(countSlow(rows) > 0 || goal.P50 > 0 && (!there.p50 || there.P50 > goal.P50), doubt)
	if free, _ := summarizeSpans(rows, Row.UnblockedAfter); v.Outcome == missed && k.WaitsForKubelet() {
		v.Outcome += ": after " + free.words() + " only the new host's kubelet was waited for"
	}
	return v
}

// goalForRows returns the goal of a kind for the guard settings in its rows. If they differ, the strictest applies.
func goalForRows(k Kind, rows []Row) Goal {
	confirm := time.Duration(0)
	for i, r := range rows {
		if i == 0 || r.ConfirmAfter < confirm {
			confirm = r.ConfirmAfter
		}
	}
	return GoalOf(k, confirm)
}

// countSlow counts the cases that took longer than the goal's limit until the application could start on another host,
// or never got that far.
func countSlow(rows []Row) int {
	n := 0
	for _, r := range rows {
		if there, ok := r.StartableAfter(); !ok || there > GoalOf(r.Kind, r.ConfirmAfter).Max {
			n++
		}
	}
	return n
}

// summarizeSpans summarizes a span over rows. bad counts the rows in which it did not end.
func summarizeSpans(rows []Row, of func(Row) (time.Duration, bool)) (s Summary, bad int) {
	var spans, never []time.Duration
	for _, r := range rows {
		if d, ok := of(r); ok {
			spans = append(spans, d)
		} else {
			never = append(never, r.CensoredAt)
		}
	}
	return Summarize(spans, never), len(never)
}

func (r Row) endpointOut() (time.Duration, bool) {
	d, ok := r.Marks[EndpointOut]
	return d, ok
}

func endpoints(rows []Row) GoalResult {
	s, bad := summarizeSpans(rows, Row.endpointOut)
	return GoalResult{Goal: "P5", N: len(rows), Wanted: "with agents: endpoint of the lost pod out at most " + seconds(endpointWithin) + " after the loss", Measured: measured(s, bad)}.
		decide(bad > 0 || s.Max > endpointWithin)
}

// withClients returns the rows in which clients had connections.
func withClients(rows []Row) []Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Clients == 0 })
}

func resets(rows []Row) GoalResult {
	rows = withClients(rows)
	s, bad := summarizeSpans(rows, Row.ResetTime)
	return GoalResult{Goal: "P6", N: len(rows), Wanted: "with agents: every connection to the lost pod ended at most " + seconds(resetWithin) + " after the proof", Measured: measured(s, bad)}.
		decide(bad > 0 || s.Max > resetWithin)
}

func measured(s Summary, bad int) string {
	if s.Seen == 0 {
		return fmt.Sprintf("never in %d", s.N)
	}
	text := s.words()
	if bad > 0 {
		text = fmt.Sprintf("p50 %s, never in %d", s.text(s.P50, s.p50), bad)
	}
	return text
}

func kubeletOutage(outages []Outage) GoalResult {
	v := GoalResult{Goal: "P7", N: len(outages), Wanted: "kubelet dead for " + outageOf.String() + ": no downtime, no restart, no lost write, endpoint gaps of at most " + seconds(gapWithin)}
	var down, gap, short time.Duration
	restarts, lost, silent := 0, 0, false
	for i, o := range outages {
		down, gap, restarts, lost = max(down, o.Down), max(gap, o.Gap), restarts+o.Restarts, lost+o.Lost+o.Interleavings
		silent = silent || o.Writes == 0 || o.Acked == 0
		if i == 0 || o.Length < short {
			short = o.Length
		}
	}
	v.Measured = fmt.Sprintf("%s dead: %s down, %d restarts, %d lost writes, gap %s", short.Round(time.Second), seconds(down), restarts, lost, seconds(gap))
	doubt := ""
	if short < outageOf {
		doubt = "the kubelet was dead for " + short.Round(time.Second).String() + " only"
	}
	if silent {
		doubt += "; nothing was written or acknowledged"
	}
	return v.decide(down > 0 || restarts > 0 || lost > 0 || gap > gapWithin, strings.TrimPrefix(doubt, "; "))
}

// baselines checks that the baselines were measured in the same run.
func baselines(rows []Row) GoalResult {
	stock, human := len(Of(rows, StatefulSet)), len(Of(rows, ManualTaint))
	v := GoalResult{Goal: "beside", N: stock + human, Wanted: "B0 and B2 in the same run", Measured: fmt.Sprintf("B0 %d, B2 %d", stock, human)}
	return v.decide(stock == 0 || human == 0)
}

// usagesOf returns the usage of these programs.
func usagesOf(usages []Usage, programs []Program) []Usage {
	return slices.DeleteFunc(slices.Clone(usages), func(u Usage) bool { return !slices.Contains(programs, u.Program) })
}

func memory(usages []Usage, programs []Program, limit int) GoalResult {
	usages = usagesOf(usages, programs)
	most := Usage{}
	for _, u := range usages {
		if u.RSS > most.RSS {
			most = u
		}
	}
	who := "agent"
	if programs[0] != Agent {
		who = "manager"
	}
	return GoalResult{Goal: "memory", N: len(usages), Wanted: who + ": at most " + mib(limit) + " resident", Measured: fmt.Sprintf("at most %s, %s of them its own", mib(most.RSS), mib(most.Anon))}.
		decide(most.RSS > limit)
}

func processor(usages []Usage) GoalResult {
	usages = usagesOf(usages, []Program{Agent})
	rest, overall, known := 0.0, 0.0, 0
	for _, u := range usages {
		r, ok := u.IdleShare()
		if rest = max(rest, r); ok {
			known++
		}
		if o, _ := u.TotalShare(); u.Span >= minAge {
			overall = max(overall, o)
		}
	}
	doubt := ""
	if known < len(usages) {
		doubt = fmt.Sprintf("%d of them were not seen at rest", len(usages)-known)
	}
	return GoalResult{Goal: "CPU", N: len(usages), Wanted: fmt.Sprintf("agent: at most %.0f %% of a core at rest", 100*agentShare),
		Measured: fmt.Sprintf("at most %s at rest, %s over all faults", percent(rest), percent(overall))}.decide(rest > agentShare, doubt)
}

func mib(kib int) string           { return fmt.Sprintf("%.1f MiB", float64(kib)/1024) }
func percent(share float64) string { return fmt.Sprintf("%.2f %%", 100*share) }
