// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Read says how a value was read.
type Read struct {
	// Asked is when the request was sent.
	Asked evidence.Instant
	// Live is false for a value from a cache or a watch, which may lag by any time.
	Live bool
}

// tracked is a value and the instants at which it was seen to change.
type tracked[V comparable] struct {
	value        V
	known, moved bool
	// firstSeen is when the present value was first seen, and notBefore the last instant at which it was not there yet.
	firstSeen, notBefore evidence.Instant
	// lastLive is the latest live read, whether or not the value had changed.
	lastLive evidence.Instant
	readLive bool
}

// observe takes a value. Only a live read is a lower bound for the time of the next change.
func (t *tracked[V]) observe(value V, r Read) {
	if !t.known {
		t.known, t.value, t.firstSeen = true, value, r.Asked
	} else if value != t.value {
		t.value, t.firstSeen, t.moved, t.notBefore = value, r.Asked, true, t.lastLive
	}
	if r.Live {
		t.lastLive, t.readLive = r.Asked, true
	}
}

// stale reports whether a read is older than what is known: a live read that was sent before another one that has already
// been answered, or an older value from a lagging cache.
func (t *tracked[V]) stale(r Read, olderValue bool) bool {
	if r.Live {
		return t.readLive && r.Asked < t.lastLive
	}
	return t.known && olderValue
}

// defaultLeaseDuration is the kubelet's default of nodeLeaseDurationSeconds.
const defaultLeaseDuration = 40 * time.Second

// Leases remembers when the kubelet and the agent of each host were seen to write to the API. It never compares a stored
// time with a clock.
type Leases struct {
	// WritesAreSlow, if set, reports whether the API server is slow to write Leases. The leader knows that from its own.
	WritesAreSlow func() bool

	mu    sync.Mutex
	hosts map[string]*hostWrites
	// reboots has the latest last. Its elements never change, so readers may share it.
	reboots []evidence.Reboot
}

// hostWrites is what one host has written. Its times are in UTC, so that equal ones compare as equal.
type hostWrites struct {
	renewal  tracked[time.Time]
	duration time.Duration
	// seenLateBy is that of [evidence.Lease].
	seenLateBy time.Duration
	// status has the heartbeats of the boot statusBoot.
	status     tracked[time.Time]
	statusBoot string
	agent      *agentLease
	boot       hostBoot
}

// nothingWritten stands for a host that is not known. It is never changed.
var nothingWritten hostWrites

// of returns a host for reading. l.mu must be held.
func (l *Leases) of(host string) *hostWrites { return cmp.Or(l.hosts[host], &nothingWritten) }

// ObserveRenewal takes the renewal time and the duration of a kubelet's lease.
func (l *Leases) ObserveRenewal(host string, renewed time.Time, duration time.Duration, r Read) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := entry(&l.hosts, host)
	if h.renewal.stale(r, renewed.Before(h.renewal.value)) {
		return
	}
	if h.renewal.known && !h.renewal.value.Equal(renewed) {
		h.boot.renewed(h.renewal.firstSeen, r.Asked)
		h.seenLateBy = h.lateness(renewed, r.Asked)
	}
	h.renewal.observe(renewed.UTC(), r)
	h.duration = cmp.Or(duration, h.duration)
}

// lateness dates a new renewal by the sighting of the last one, plus the time between the two. A kubelet's clock may be set back, so the
// date is never before a read that did not show the renewal.
func (h *hostWrites) lateness(renewed time.Time, seen evidence.Instant) time.Duration {
	between := renewed.Sub(h.renewal.value)
	if between <= 0 {
		return 0
	}
	sinceLast := seen.Sub(h.renewal.firstSeen)
	// A watch that catches up delivers renewals at once, and all are late. Otherwise no lateness is passed on, or a kubelet's slow
	// clock would add up.
	if sinceLast < between/2 {
		sinceLast += h.seenLateBy
	}
	return max(0, min(sinceLast-between, seen.Sub(h.renewal.lastLive)))
}

// Status is the Ready condition of a Node.
type Status struct {
	BootID    string
	Heartbeat time.Time
	// Unknown is true if somebody else than the kubelet has set the condition, and has kept the kubelet's heartbeat.
	Unknown bool
}

// ObserveStatus takes the status of a Node. That of each boot is tracked anew.
func (l *Leases) ObserveStatus(host string, s Status, r Read) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := entry(&l.hosts, host)
	switch same := h.status.known && h.statusBoot == s.BootID; {
	case s.Unknown && (!same || !h.status.value.Equal(s.Heartbeat)):
		return // such a status can only show that the kubelet has posted nothing new
	case !same && !r.Live && h.status.readLive:
		return // the boot that was read live is kept until a live read shows another
	case !same:
		h.status, h.statusBoot = tracked[time.Time]{}, s.BootID
	}
	if !h.status.stale(r, s.Heartbeat.Before(h.status.value)) {
		h.status.observe(s.Heartbeat.UTC(), r)
	}
}

// LastStatus reports whether the kubelet was seen to post a status, and an instant at which it had not yet posted the
// latest.
func (l *Leases) LastStatus(host string) (bool, evidence.Instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	status := &l.of(host).status
	return status.moved, status.notBefore
}

// LeaseAt returns what is known of the host's lease, as if it had just been read.
func (l *Leases) LeaseAt(host string, now evidence.Instant) evidence.Lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of(host).lease(now, l.lag())
}

func (l *Leases) lag() time.Duration {
	if l.WritesAreSlow != nil && l.WritesAreSlow() {
		return evidence.MaxLag
	}
	return 0
}

func (h *hostWrites) lease(now evidence.Instant, lag time.Duration) evidence.Lease {
	out := evidence.Lease{Read: true, At: now, Duration: cmp.Or(h.duration, defaultLeaseDuration), Lag: lag, SeenLateBy: h.seenLateBy, BootSeen: h.boot.seen,
		RenewedAt: h.renewal.value}
	if h.renewal.known {
		out.Age, out.Moved, out.NotBefore = now.Sub(h.renewal.firstSeen), h.renewal.moved, h.renewal.notBefore
	}
	return out
}

// RenewedAt returns when the host's kubelet last renewed its lease, by the kubelet's own clock, or zero if no renewal
// is known.
func (l *Leases) RenewedAt(host string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of(host).renewal.value
}

// Hosts returns the names of the hosts of which something is known.
func (l *Leases) Hosts() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.hosts))
}

// Forget drops all that is known of a host that has been removed.
func (l *Leases) Forget(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.hosts, host)
}
