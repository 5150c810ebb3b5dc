// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"time"
)

// LastLife is the latest instant at which the host can have shown a sign of life to this observer or to an agent. For a
// lease it is when the renewal was first seen, for a probe when it was sent, for an agent the latest time that its
// answer can have. Without any sign of life it is the observer's start, or the time at which its view was last bad.
func (s *Snapshot) LastLife() Instant {
	last := s.At - Instant(s.Cluster.ObservedFor)
	see := func(i Instant) {
		if i > last {
			last = i
		}
	}
	if s.Lease.Read && s.Lease.Moved && s.SameBoot() {
		see(s.Lease.RenewalSeen())
	}
	if s.Node.StatusSeen && s.SameBoot() {
		see(s.Node.StatusNotBefore)
	}
	s.eachAnswer(func(r Rank, at Instant, _ string) {
		if r != RankNone {
			see(at)
		}
	})
	s.eachAgentSign(func(r Rank, sign LifeSign, _ string) {
		if sign.Heard && r != RankNone {
			see(min(s.At, max(sign.NotBefore, sign.NotAfter)))
		}
	})
	return last
}

// SilentFor is how long the host has shown no sign of life to this observer or to an agent.
func (s *Snapshot) SilentFor() time.Duration { return s.At.Sub(s.LastLife()) }

// LifeSince returns the strongest sign of life that cannot have happened before the given instant, and its source.
// Leases, statuses and agents of another boot do not count.
func (s *Snapshot) LifeSince(since Instant) (Rank, string) {
	best, who := RankNone, ""
	s.eachLifeSign(func(r Rank, at Instant, by string) {
		if at >= since && r > best {
			best = r
			who = by
		}
	})
	return best, who
}

// LastLifeNotBefore is the latest instant before which a sign of life cannot have happened. LifeSince finds none after
// it. It is zero without any sign of life.
func (s *Snapshot) LastLifeNotBefore() Instant {
	last := Instant(0)
	s.eachLifeSign(func(r Rank, at Instant, _ string) {
		if r != RankNone {
			last = max(last, at)
		}
	})
	return last
}

// LastReached is the latest instant at which the host is known to have reached other hosts. It is zero without any. A report through
// the API counts only from before the incident, because a host that is cut off from the others may still reach the API server.
func (s *Snapshot) LastReached() Instant {
	last := Instant(0)
	s.eachLifeSign(func(r Rank, at Instant, by string) {
		throughAPI := by == byLease || by == byStatus || by == byAgentLease
		if r > RankRefused && (!throughAPI || at < s.OpenedAt()) {
			last = max(last, at)
		}
	})
	return last
}

// The sources of the signs of life that pass through the API server.
const byLease, byStatus, byAgentLease = "Lease", "NodeStatus", "Agent by its Lease"

// eachLifeSign calls see for every sign of life of this boot, with the instant before which it cannot have happened.
func (s *Snapshot) eachLifeSign(see func(Rank, Instant, string)) {
	if s.Lease.Moved && s.SameBoot() { // also counts when the lease cannot be read now
		see(RankUserspace, s.Lease.NotBefore, byLease)
	}
	if s.Node.StatusSeen && s.SameBoot() {
		see(RankUserspace, s.Node.StatusNotBefore, byStatus)
	}
	s.eachAnswer(see)
	s.eachAgentSign(func(r Rank, sign LifeSign, by string) {
		if sign.Heard {
			see(r, sign.NotBefore, by)
		}
	})
}

// eachAnswer calls see for every answer that the host gave this observer.
func (s *Snapshot) eachAnswer(see func(Rank, Instant, string)) {
	const port = "KubeletPort"
	see(s.PortRank(), s.Port.Asked, port)
	if s.Port.HasAnswer {
		see(RankKernel, s.Port.LastAnswer, port) // any answer comes from a kernel
	}
	if s.Port.HasSpoken {
		see(RankUserspace, s.Port.LastSpoke, port)
	}
	if s.Port.HasRefusal && s.WasReachable(s.Port.ProbeHistory) {
		see(s.discountRefusal(RankRefused), s.Port.LastRefusal, port)
	}
	for _, a := range s.Apps {
		a.eachAnswer(see, s.heedsRefusalsOf(a) && s.discountRefusal(RankRefused) != RankNone)
	}
}

// eachAnswer calls see for every answer of one application. On the host's network any answer shows that the host lives.
// A refusal counts only with withRefusals.
func (a App) eachAnswer(see func(Rank, Instant, string), withRefusals bool) {
	who, rank := "Application "+a.Pod, RankWriter
	if a.TCPOnly {
		rank = RankKernel
	}
	if !a.Exclusive {
		who = "Port of " + a.Pod
		rank = min(rank, RankUserspace)
	}
	if !a.Exclusive && !a.HostNetwork {
		return
	}
	if a.HasAnswer {
		see(rank, a.LastAnswer, who)
	}
	if a.HasUnexpectedAnswer {
		see(RankKernel, a.LastUnexpectedAnswer, who)
	}
	if a.HasRefusal && withRefusals {
		see(RankRefused, a.LastRefusal, who)
	}
}
