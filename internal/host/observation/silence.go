// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Silence tells since when an application has not answered at all, although it runs. The zero value means that it
// answers, or that nothing is known.
type Silence struct {
	Silent bool
	// Since is when the first request without an answer was sent. No later one was answered.
	Since evidence.Instant
	// PassedBefore is true if the probe had passed since the container's last start, and since the application last
	// recovered. Otherwise it may still be starting: some databases are silent while they replay their log.
	PassedBefore bool
}

// EndedSilence is a silence that is over. The zero value means that there was none.
type EndedSilence struct{ Since, Until evidence.Instant }

// EndedWithin reports whether the silence has ended in the period before now.
func (e EndedSilence) EndedWithin(period time.Duration, now evidence.Instant) bool {
	return e != EndedSilence{} && now.Sub(e.Until) < period
}

// shortestSilence is the shortest silence that is remembered. In a large cluster some probe is always late.
const shortestSilence = 4 * time.Second

// observeSilence takes the next result of one probe, and remembers a silence that ends with it.
func (p *podProbes) observeSilence(t *tally, r result, sent evidence.Instant) {
	before := t.silence
	t.silence.observe(r, sent)
	if before.Silent && !t.silence.Silent && sent.Sub(before.Since) >= shortestSilence {
		p.lastSilence = EndedSilence{before.Since, sent}
	}
}

// observe takes the next result of the same probe.
func (s *Silence) observe(r result, sent evidence.Instant) {
	silent := r.said.State == wire.ServerSilent
	if silent && !s.Silent {
		s.Since = sent
	}
	s.Silent = silent
	switch {
	case r.said.State == wire.ServerClosed, r.said.State == wire.ServerRecovering: // it starts, or will do so
		s.PassedBefore = false
	case r.err == nil && !r.said.OnlyConnected(): // a kernel also accepts connections for a process that starts
		s.PassedBefore = true
	}
}

// silence returns the longest silence of the probes. One of a probe that passed before comes first.
func (p *podProbes) silence() Silence {
	var longest Silence
	for _, t := range p.tally {
		s := t.silence
		if s.Silent && (!longest.Silent || s.PassedBefore && !longest.PassedBefore || s.PassedBefore == longest.PassedBefore && s.Since < longest.Since) {
			longest = s
		}
	}
	return longest
}

// states has the states of a server, the best first.
var states = []wire.ServerState{wire.ServerAnswers, wire.ServerRefusesOnlyUs, wire.ServerFull, wire.ServerRecovering, wire.ServerStopping, wire.ServerClosed, wire.ServerSilent}

// worseThan compares the states. Of two equal ones that of a failed probe is worse.
func (r result) worseThan(other result) bool {
	mine, others := slices.Index(states, r.said.State), slices.Index(states, other.said.State)
	return mine > others || mine == others && r.err != nil && other.err == nil
}

// worst returns the worst of the last results of all probes.
func (p *podProbes) worst() result {
	var worst result
	for _, probe := range p.target.Health.Probes {
		if t := p.tally[probe.Name]; t != nil && t.worseThan(worst) {
			worst = t.result
		}
	}
	return worst
}
