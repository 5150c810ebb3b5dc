// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// EnvironmentPrefix begins the line that describes the lab and the machine.
const EnvironmentPrefix = "- Environment: "

var kindNames = map[Kind]string{
	WithoutAgents: "P1 Holdfast, API-only",
	WithAgents:    "P1w Holdfast, an agent on every host",
	Hung:          "P2w Holdfast, an agent on every host; the host hangs with its power on",
	WithoutAttach: "P1n Holdfast, API-only, volume without attach",
	ManualTaint:   "B2 taint at Ready=Unknown",
	Deployment:    "B1 stock Deployment, Recreate",
	StatefulSet:   "B0 stock StatefulSet",
}

var markNames = map[Mark]string{
	Suspected:  "suspicion (Holdfast: its first request; baselines: Ready=Unknown)",
	Opened:     "incident opened",
	Commanded:  "Off commanded",
	Proven:     "proof (Holdfast: Off read back after command and taint; B2: the human's taint)",
	Deleted:    "pod deleted",
	Detached:   "attachment released",
	Bound:      "replacement bound",
	Mounted:    "volume mounted there (attach, and the kubelet's next look at its own status)",
	Started:    "replacement's process started",
	FirstWrite: "first write (application start)",
}

// Run has all measurements of one seed.
type Run struct {
	Seed    uint64
	Rows    []Row
	Outages []Outage
	Usages  []Usage
}

// Markdown returns the report of a run. description is the line that describes the lab and the machine.
func Markdown(description string, r Run) string {
	var out strings.Builder
	fmt.Fprintf(&out, "# Failover after the loss of a host\n\n")
	fmt.Fprintf(&out, "Written by `make bench-failover` from what has seed %d in [rows.csv](rows.csv), [outages.csv](outages.csv) and [usage.csv](usage.csv); [what rows mean](../README.md).\n\n", r.Seed)
	fmt.Fprintf(&out, "- Commit: %s\n%s%s\n", strings.Join(commits(r), ", "), EnvironmentPrefix, description)
	fmt.Fprintf(&out, "- T0: %s\n\n", leaseAges(r.Rows))
	writeRecovery(&out, r.Rows)
	writeTraffic(&out, r.Rows)
	writeOutages(&out, r)
	writeUsage(&out, r.Usages)
	for _, k := range append(slices.Clone(holdfastKinds), ManualTaint, Deployment) {
		writePhases(&out, k, Of(r.Rows, k))
	}
	return out.String()
}

// writeTraffic writes the effects on clients of a lost application.
func writeTraffic(out *strings.Builder, rows []Row) {
	fmt.Fprintf(out, "## What clients meet\n\n| kind | endpoint out after the loss: N | p50 | max | connections ended after the proof: N | p50 | max | never |\n|---|---|---|---|---|---|---|---|\n")
	for _, k := range holdfastKinds {
		of := Of(rows, k)
		if len(of) == 0 {
			continue
		}
		e, _ := summarizeSpans(of, Row.endpointOut)
		held := withClients(of)
		r, bad := summarizeSpans(held, Row.ResetTime)
		fmt.Fprintf(out, "| %s | %d | %s | %s | %d | %s | %s | %d |\n", k, e.N, e.orNever(e.P50, e.p50), e.orNever(e.Max, e.maxEnd), r.N, r.orNever(r.P50, r.p50), r.orNever(r.Max, r.maxEnd), bad)
	}
	out.WriteString("\nConnections: four clients on a surviving host, in a pod and on the host's network, one of each that only reads and one that goes on writing; the last of them counts. One that ended before the proof counts as zero.\n\n")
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

// withClients returns the rows in which clients had connections.
func withClients(rows []Row) []Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Clients == 0 })
}

func (s Summary) orNever(d time.Duration, seen bool) string {
	switch {
	case s.N == 0:
		return "–"
	case !seen:
		return "never"
	default:
		return seconds(d)
	}
}

func writeOutages(out *strings.Builder, r Run) {
	all := r.Outages
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(out, "## The kubelet is dead, the application is not\n\n| kubelet dead for | looked on after its return | writes | longest pause | down (pauses of more than %s) | restarts | lost writes | two writers | longest endpoint gap (all) | longest time without an acknowledgement |\n|---|---|---|---|---|---|---|---|---|---|\n", seconds(MaxPause))
	for _, o := range all {
		fmt.Fprintf(out, "| %s | %s | %d | %s, after the return %s | %s, after the return %s | %d | %d of %d | %d | %s (%s), after the return %s | %s |\n", o.Length.Round(time.Second), o.After.Round(time.Second), o.Writes, seconds(o.Pause), seconds(o.PauseAfter),
			seconds(o.Down), seconds(o.DownAfter), o.Restarts, o.Lost, o.Acked, o.Interleavings, seconds(o.Gap), seconds(o.Gaps), seconds(o.GapAfter), seconds(o.LongestUnserved))
	}
	meanwhile := 0
	for _, row := range r.Rows {
		if slices.ContainsFunc(all, func(o Outage) bool { return !row.T0.Before(o.T0) && row.T0.Before(o.T0.Add(o.Length+o.After)) }) {
			meanwhile++
		}
	}
	fmt.Fprintf(out, "\nIt writes every %s; %d of the %d other cases were played on other hosts meanwhile.\n\n", all[0].Interval, meanwhile, len(r.Rows))
}

func writeUsage(out *strings.Builder, all []Usage) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(out, "## Memory and processor\n\n| program | host | resident | its own | pages of files | CPU at rest | over | CPU with all faults | over |\n|---|---|---|---|---|---|---|---|---|\n")
	for _, u := range all {
		rest, overall := "–", "–"
		if share, ok := u.IdleShare(); ok {
			rest = percent(share)
		}
		if share, ok := u.TotalShare(); ok {
			overall = percent(share)
		}
		fmt.Fprintf(out, "| %s | %s | %s | %s | %s | %s | %s | %s | %s |\n", u.Program, u.Host, mib(u.RSS), mib(u.Anon), mib(u.File), rest, u.Idle.Round(time.Second), overall, u.Span.Round(time.Second))
	}
	out.WriteString("\nShares of one core. At rest: before the first fault. With all faults: of the process that was there at their end; one whose host was lost began anew.\n\n")
}

func commits(r Run) []string {
	var all []string
	for _, o := range r.Rows {
		all = append(all, "`"+o.Commit+"`")
	}
	for _, o := range r.Outages {
		all = append(all, "`"+o.Commit+"`")
	}
	for _, o := range r.Usages {
		all = append(all, "`"+o.Commit+"`")
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// baseKind returns the kind that the others are compared with: one with agents, if possible.
func baseKind(rows []Row) Kind {
	if len(Of(rows, WithAgents)) > 0 {
		return WithAgents
	}
	return WithoutAgents
}

// leaseAges describes the ages of the leases at the faults of the first kind.
func leaseAges(rows []Row) string {
	var ages []time.Duration
	k := baseKind(rows)
	for _, r := range Of(rows, k) {
		ages = append(ages, r.LeaseAge)
	}
	if len(ages) == 0 {
		return "no case of " + string(k)
	}
	return fmt.Sprintf("random by the seed; the host's lease was %s to %s old in %s (the younger, the longer Holdfast waits for a renewal that would contradict the device)", seconds(slices.Min(ages)), seconds(slices.Max(ages)), k)
}

func writeRecovery(out *strings.Builder, rows []Row) {
	k := baseKind(rows)
	against := RecoveryTimes(Of(rows, k))
	fmt.Fprintf(out, "## From the fault to the first durable write elsewhere\n\n| kind | N | recovered | p50 | p90 | max | p50 ÷ %s's | two writers |\n|---|---|---|---|---|---|---|---|\n", k)
	for _, k := range append(slices.Clone(holdfastKinds), ManualTaint, Deployment, StatefulSet) {
		of := Of(rows, k)
		if len(of) == 0 {
			continue
		}
		s := RecoveryTimes(of)
		fmt.Fprintf(out, "| %s | %d | %d | %s | %s | %s | %s | %s |\n", kindNames[k], s.N, s.Seen, s.text(s.P50, s.p50), s.text(s.P90, s.p90), s.text(s.Max, s.maxEnd), ratio(s, against), writers(of))
	}
	fmt.Fprintf(out, "\nPercentiles are nearest ranks. `>` marks a case that was given up at that time: a lower bound, not a measurement.\n\n")
}

func ratio(s, base Summary) string {
	r, bound, ok := s.Ratio(base)
	switch {
	case !ok:
		return "–"
	case bound:
		return fmt.Sprintf("> %.0f", r)
	default:
		return fmt.Sprintf("%.1f", r)
	}
}

func writers(rows []Row) string {
	bad := 0
	for _, r := range rows {
		if r.Interleavings > 0 {
			bad++
		}
	}
	return share(bad, len(rows))
}

// share formats n of total. For zero it adds the upper bound of the probability.
func share(k, n int) string {
	if k > 0 {
		return fmt.Sprintf("%d of %d", k, n)
	}
	return fmt.Sprintf("0 of %d (at 95 %%: below %.0f %%)", n, 100*RuleOfThree(n))
}

func writePhases(out *strings.Builder, k Kind, rows []Row) {
	all := Phases(rows)
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(out, "## Where the time goes: %s\n\n| until | p50 | p90 | max | share |\n|---|---|---|---|---|\n", kindNames[k])
	for _, p := range all {
		fmt.Fprintf(out, "| %s | %s | %s | %s | %.0f %% |\n", markNames[p.To], seconds(p.Sum.P50), seconds(p.Sum.P90), seconds(p.Sum.Max), 100*p.Share)
	}
	most := LongestPhase(all)
	fmt.Fprintf(out, "\nWhat dominates: until %s, %.0f %% of the time.\n\n", markNames[most.To], 100*most.Share)
}

func (s Summary) text(d time.Duration, seen bool) string {
	if !seen {
		return "> " + seconds(d)
	}
	return seconds(d)
}

func seconds(d time.Duration) string {
	if d >= 100*time.Second {
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}

func mib(kib int) string { return fmt.Sprintf("%.1f MiB", float64(kib)/1024) }

func percent(share float64) string { return fmt.Sprintf("%.2f %%", 100*share) }
