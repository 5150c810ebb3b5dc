// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Summary describes one span over the rows of one kind.
type Summary struct {
	// N is the number of cases. Seen is the number of cases in which the span ended.
	N, Seen          int
	P50, P90, Max    time.Duration
	censoredAt       time.Duration
	p50, p90, maxEnd bool // whether the quantile is an observed time
}

// never stands for a span that did not end. It is longer than all others.
const never = time.Duration(math.MaxInt64)

// Summarize sorts the spans and takes the nearest ranks. Spans that did not end count as the longest.
func Summarize(spans []time.Duration, censored []time.Duration) Summary {
	all := slices.Sorted(slices.Values(spans))
	s := Summary{N: len(spans) + len(censored), Seen: len(spans)}
	for _, c := range censored {
		all = append(all, never)
		s.censoredAt = max(s.censoredAt, c)
	}
	if s.N == 0 {
		return s
	}
	s.P50, s.p50 = s.rank(all, 50)
	s.P90, s.p90 = s.rank(all, 90)
	s.Max, s.maxEnd = s.rank(all, 100)
	return s
}

// rank returns the nearest-rank percentile: the smallest span that is not exceeded by at least this percentage of the
// spans.
func (s Summary) rank(sorted []time.Duration, percent int) (time.Duration, bool) {
	i := max(0, (percent*len(sorted)+99)/100-1)
	if sorted[i] == never {
		return s.censoredAt, false
	}
	return sorted[i], true
}

// OfSeed returns the rows of one run.
func OfSeed(rows []Row, seed uint64) []Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Seed != seed })
}

// Of returns the rows of a kind.
func Of(rows []Row, kind Kind) []Row {
	return slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Kind != kind })
}

// RecoveryTimes summarizes the time from the fault to the first write on another host.
func RecoveryTimes(rows []Row) Summary {
	var spans, censored []time.Duration
	for _, r := range rows {
		if d, ok := r.RecoveryTime(); ok {
			spans = append(spans, d)
		} else {
			censored = append(censored, r.CensoredAt)
		}
	}
	return Summarize(spans, censored)
}

// Phase is the time from one mark of the kind to the next.
type Phase struct {
	From, To Mark // From is empty for the fault
	Sum      Summary
	// Share of the phase in the sum of all recovery times.
	Share float64
}

// Phases splits the recovery times of one kind into phases, by the marks that all its recovered rows have, in the order
// of their medians. The phases of a row add up to its recovery time. A mark that was reached before an earlier one ends
// a phase of length zero.
func Phases(rows []Row) []Phase {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { _, ok := r.RecoveryTime(); return !ok })
	var marks []Mark
	for _, m := range Marks {
		if len(rows) > 0 && !slices.ContainsFunc(rows, func(r Row) bool { _, ok := r.Marks[m]; return !ok }) {
			marks = append(marks, m)
		}
	}
	slices.SortStableFunc(marks, func(a, b Mark) int { return cmp.Compare(median(rows, a), median(rows, b)) })
	var out []Phase
	var from Mark
	for _, m := range marks {
		var spans []time.Duration
		var part, whole time.Duration
		for _, r := range rows {
			d := max(0, r.Marks[m]-reachedBefore(r, marks, m))
			w, _ := r.RecoveryTime()
			spans, part, whole = append(spans, d), part+d, whole+w
		}
		out = append(out, Phase{From: from, To: m, Sum: Summarize(spans, nil), Share: float64(part) / float64(whole)})
		from = m
	}
	return out
}

func median(rows []Row, m Mark) time.Duration {
	var spans []time.Duration
	for _, r := range rows {
		spans = append(spans, r.Marks[m])
	}
	return Summarize(spans, nil).P50
}

// reachedBefore returns the latest time of the marks before this one.
func reachedBefore(r Row, marks []Mark, before Mark) time.Duration {
	var d time.Duration
	for _, m := range marks {
		if m == before {
			return d
		}
		d = max(d, r.Marks[m])
	}
	return d
}

// LongestPhase is the phase with the largest share, or the zero Phase.
func LongestPhase(phases []Phase) Phase {
	var most Phase
	for _, p := range phases {
		if p.Share > most.Share {
			most = p
		}
	}
	return most
}

// Ratio returns the ratio of the median to that of base. ok is false if neither median was observed. If only that of s
// was not, the ratio is a lower bound.
func (s Summary) Ratio(base Summary) (ratio float64, bound, ok bool) {
	if base.N == 0 || s.N == 0 || !base.p50 || base.P50 <= 0 {
		return 0, false, false
	}
	return float64(s.P50) / float64(base.P50), !s.p50, true
}

// RuleOfThree returns the upper bound, at 95 %, of the probability of an event that occurred in none of n cases.
func RuleOfThree(n int) float64 {
	if n == 0 {
		return 1
	}
	return min(1, 3/float64(n))
}
