// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// AgentWrite is the Lease of a host's own agent after one write.
type AgentWrite struct {
	// Version is the Lease's resource version. Every write, by any client, changes it.
	Version string
	Entry   AgentEntry
	// Interval is how soon the agent means to write again.
	Interval time.Duration
	Shutdown ShutdownNotice
}

// AgentEntry is the part of the Lease whose change is a renewal. [evidence.AgentLease] explains the fields.
type AgentEntry struct {
	Renewed     time.Time
	BootID      string
	Heartbeat   bool
	ResetWithin time.Duration
}

// ShutdownNotice is an agent's statement that a boot shuts down or sleeps, or does not after all.
type ShutdownNotice struct {
	Announced, CalledOff, Asleep bool
	BootID                       string
	// At is by the host's own clock.
	At time.Time
}

type agentLease struct {
	entry   tracked[AgentEntry]
	written tracked[string]
	// shutdown is that of the newest write.
	shutdown ShutdownNotice
	interval time.Duration
	// version is that of the last read that counted, and notAfter when that version was first seen.
	version        string
	notAfter       evidence.Instant
	watchdogFailed bool
}

// olderVersion compares two resource versions, which are decimal numbers.
func olderVersion(a, b string) bool { return len(a) < len(b) || len(a) == len(b) && a < b }

// ObserveAgent takes the Lease of a host's own agent. now is when the answer had arrived.
func (l *Leases) ObserveAgent(host string, write AgentWrite, r Read, now evidence.Instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := entry(&l.hosts, host)
	if h.agent == nil {
		h.agent = &agentLease{}
	}
	a, before := h.agent, h.agent.entry.value
	if !a.written.stale(r, olderVersion(write.Version, a.written.value)) {
		a.written.observe(write.Version, r)
		a.shutdown = write.Shutdown
	}
	write.Entry.Renewed = write.Entry.Renewed.UTC()
	// Of two entries with the same time, only the version tells which came first.
	replaced := write.Entry.Renewed.Equal(before.Renewed) && write.Entry != before && olderVersion(write.Version, a.version)
	if a.entry.stale(r, replaced || write.Entry.Renewed.Before(before.Renewed)) {
		return
	}
	if write.Entry != before || write.Version != a.version {
		// If the last live read came so long after the last write that the watchdog must have reset the host, a later
		// write by the same boot shows that the watchdog failed.
		due := evidence.AgentLease{ResetWithin: before.ResetWithin}.ResetCertainAfter()
		late := due > 0 && a.entry.readLive && a.entry.lastLive.Sub(a.notAfter) >= due
		a.watchdogFailed = before.BootID == write.Entry.BootID && (a.watchdogFailed || late)
		a.version, a.notAfter = write.Version, now
	}
	a.entry.observe(write.Entry, r)
	a.interval = write.Interval
}

// ForgetAgent drops what is known of a Lease that no longer has an entry.
func (l *Leases) ForgetAgent(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.hosts[host]; h != nil {
		h.agent = nil
	}
}

// shutdownGrace is how long after its announcement a host that shuts down may still work as before: systemd gives a
// unit 90 s to stop.
const shutdownGrace = 2 * time.Minute

// AgentLeaseAt returns what is known of the Lease of a host's own agent. The caller adds how its own read has ended.
func (l *Leases) AgentLeaseAt(host string, now evidence.Instant) evidence.AgentLease {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.of(host)
	if h.agent == nil {
		return evidence.AgentLease{At: now}
	}
	a, last := h.agent, h.agent.entry.value
	ofBoot := a.shutdown.BootID == last.BootID
	// A kubelet that renews its lease long after the announcement shows that the host did not shut down, and that no agent
	// was left to say so. Both times are by the host's own clock.
	wentOn := h.renewal.value.After(a.shutdown.At.Add(shutdownGrace))
	return evidence.AgentLease{
		At: now, BootID: last.BootID, RenewedAt: last.Renewed, Interval: a.interval, Heartbeat: last.Heartbeat, ResetWithin: last.ResetWithin,
		Age: now.Sub(a.entry.firstSeen), Moved: a.entry.moved, NotBefore: a.entry.notBefore, NotAfter: a.notAfter,
		WatchdogFailed: a.watchdogFailed,
		ShuttingDown:   ofBoot && a.shutdown.Announced && !wentOn, ShutdownCanceled: ofBoot && a.shutdown.CalledOff,
		Asleep: ofBoot && a.shutdown.Asleep && !wentOn,
	}
}
