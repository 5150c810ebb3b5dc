// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// sharedCauseWithin is how close together applications begin to fail if a shared cause is suspected.
	sharedCauseWithin = 5 * time.Minute
	// recoverTogetherWithin is how long a pod still counts as failing after it has recovered. Others that failed for the
	// same cause get that time to follow.
	recoverTogetherWithin = time.Minute
	// failingShare: storage is suspected if at least one in this many pods on other hosts fails. In a large cluster some
	// pod always does.
	failingShare = 10
)

// failure is a time in which a probe that had passed in a pod did not.
type failure struct {
	ongoing      bool
	since, until evidence.Instant
}

func (p *podProbes) observeFailure(sent evidence.Instant) {
	fails := false
	for _, t := range p.tally {
		fails = fails || t.everPassed && t.serving == evidence.ServingNo
	}
	switch {
	case fails && !p.failure.ongoing:
		p.failure = failure{ongoing: true, since: sent}
	case !fails && p.failure.ongoing:
		p.failure.ongoing, p.failure.until = false, sent
	}
}

// Comparison says how the other guarded pods fare while one fails.
type Comparison struct {
	// FailHere has a pod of each app on the same host that has begun to fail at about the same time, by app.
	FailHere map[string]string
	// FailsElsewhere names a pod on another host with the same CSI driver that has too, if enough of them have.
	// WellElsewhere names one that serves.
	FailsElsewhere, WellElsewhere string
}

// Compare looks at the other pods, for a failure on the host that began this long ago on volumes of these drivers.
func (b *Prober) Compare(host string, drivers []string, ago time.Duration) Comparison {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, out := b.clock.Instant(), Comparison{FailHere: map[string]string{}}
	first := func(known *string, pod string) {
		if *known == "" || pod < *known {
			*known = pod
		}
	}
	elsewhere, failing := 0, 0
	for _, p := range b.pods {
		f := p.failure
		fails := (f.ongoing || f.until != 0 && now.Sub(f.until) < recoverTogetherWithin) && now.Sub(f.since) <= ago+sharedCauseWithin
		switch {
		case p.target.Host == host:
			if fails && f.ongoing && p.worst().said.State != wire.ServerRecovering {
				out.FailHere[p.target.App] = max(out.FailHere[p.target.App], p.target.Pod)
			}
		case !slices.ContainsFunc(p.drivers, func(d string) bool { return slices.Contains(drivers, d) }):
		case fails:
			elsewhere, failing = elsewhere+1, failing+1
			first(&out.FailsElsewhere, p.target.Pod)
		case serving(p, now) == evidence.ServingYes && !p.onlyTCP():
			elsewhere++
			first(&out.WellElsewhere, p.target.Pod)
		}
	}
	if failing*failingShare < elsewhere {
		out.FailsElsewhere = ""
	}
	return out
}

// SilentWith returns the other applications of which a pod has become silent at about the same time, sorted by name.
// They still count for the period linger after they answer again.
func (b *Prober) SilentWith(app string, since evidence.Instant, linger time.Duration) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.clock.Instant()
	together := func(other evidence.Instant) bool { return other.Sub(since).Abs() <= sharedCauseWithin }
	var out []string
	for _, p := range b.pods {
		s, last := p.silence(), p.lastSilence
		if p.target.App != app && (s.Silent && together(s.Since) || last.EndedWithin(linger, now) && together(last.Since)) {
			out = append(out, p.target.App)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
