// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// LeaseSummary combines the Leases of many hosts at one instant.
type LeaseSummary struct {
	late []lateLease
	// latestWrites are the hosts that wrote through the API last, the latest first.
	latestWrites []hostWrite
}

// lateLease is a lease that is late, with its last renewal: when it was seen, and its time by the kubelet's own clock.
type lateLease struct {
	host    string
	lease   evidence.Lease
	renewed time.Time
}

// hostWrite is a host, and an instant at which its latest write had not yet happened.
type hostWrite struct {
	host      string
	notBefore evidence.Instant
}

// maxExcluded is how many hosts OtherHostWrote can exclude.
const maxExcluded = 2

// Summarize finds the hosts whose lease is late according to the given function, and the hosts that wrote last. A write
// is a renewal by the kubelet, or a write by the agent to its own Lease.
func (l *Leases) Summarize(hosts []string, late func(evidence.Lease) bool, now evidence.Instant) LeaseSummary {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out LeaseSummary
	lag := l.lag()
	for _, h := range hosts {
		writes := l.of(h)
		lease := writes.lease(now, lag)
		if late(lease) {
			out.late = append(out.late, lateLease{h, lease, writes.renewal.value})
		} else if lease.Moved {
			out.addWrite(hostWrite{h, lease.NotBefore})
		}
		if a := writes.agent; a != nil && a.written.moved {
			out.addWrite(hostWrite{h, a.written.notBefore})
		}
	}
	return out
}

// addWrite keeps the latest writes: one for each host, and one more than can be excluded.
func (s *LeaseSummary) addWrite(w hostWrite) {
	if len(s.latestWrites) > maxExcluded && w.notBefore <= s.latestWrites[maxExcluded].notBefore {
		return
	}
	if i := slices.IndexFunc(s.latestWrites, func(o hostWrite) bool { return o.host == w.host }); i >= 0 {
		s.latestWrites[i].notBefore = max(s.latestWrites[i].notBefore, w.notBefore)
	} else {
		s.latestWrites = append(s.latestWrites, w)
	}
	slices.SortStableFunc(s.latestWrites, func(a, b hostWrite) int { return cmp.Compare(b.notBefore, a.notBefore) })
	s.latestWrites = s.latestWrites[:min(len(s.latestWrites), maxExcluded+1)]
}

// LateBeside returns the other hosts of a summary whose leases are late, as seen from the given one. explained has those
// that are known to be off on purpose. If this process has not seen both leases renewed, it compares their stored times.
// Those are by different clocks, which at worst makes it doubt its own view more or less than it should.
func (l *Leases) LateBeside(host string, s LeaseSummary, explained map[string]bool, now evidence.Instant) (out []evidence.LateHost) {
	if len(s.late) == 0 {
		return nil
	}
	own, renewed := l.LeaseAt(host, now), l.RenewedAt(host)
	for _, other := range s.late {
		h := evidence.LateHost{Name: other.host, Explained: explained[other.host]}
		switch {
		case other.host == host:
			continue
		case own.Moved && other.lease.Moved:
			h.Earlier = own.RenewalSeen().Sub(other.lease.RenewalSeen())
		case !renewed.IsZero():
			h.Earlier = renewed.Sub(other.renewed)
		}
		out = append(out, h)
	}
	return out
}

// OtherHostWrote reports whether a host other than the two given ones wrote, and an instant at which its latest write
// had not yet happened.
func (s LeaseSummary) OtherHostWrote(except, andExcept string) (bool, evidence.Instant) {
	for _, w := range s.latestWrites {
		if w.host != except && w.host != andExcept {
			return true, w.notBefore
		}
	}
	return false, 0
}
