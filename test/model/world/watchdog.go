// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"time"
)

// disarmAfter is how long the agent keeps its watchdog armed without a volume.
const disarmAfter = time.Minute

// watchdog is the true state of the host's watchdog, and of the agent's Feeder for it (agent/watchdog). The zero value
// is a host without one.
type watchdog struct {
	// feedTimeout and timeout are the configured times. The actual times are longer by slowPercent.
	feedTimeout, timeout time.Duration
	slowPercent          int
	// broken: the hardware never resets the host.
	broken bool
	// volumesUnseen: the agent finds no volume among the mounts, as with hostPath or just after a pod has started.
	volumesUnseen bool
	// armed: the device was opened and not disarmed. lastFed is when it was last fed.
	armed   bool
	lastFed time.Duration
	feeder
}

// feeder is the state of one process of the agent.
type feeder struct {
	// contacted: the API has accepted a renewal, the latest at lastContact.
	contacted   bool
	lastContact time.Duration
	// opened: it has opened the device. lastNeeded is when it did so, or last saw a volume.
	opened     bool
	lastNeeded time.Duration
	// starving: it does not feed until the next contact. outlived: it never feeds again.
	starving, outlived bool
	// paused is true while the process is stopped.
	paused bool
}

// Exists reports whether the host has a watchdog.
func (d watchdog) Exists() bool { return d.feedTimeout > 0 }

func (d watchdog) bound() time.Duration { return d.feedTimeout + 3*d.timeout }

// unneeded reports whether the agent means to disarm the device.
func (d watchdog) unneeded(now time.Duration) bool { return now-d.lastNeeded >= disarmAfter }

// resetWithin returns the time that the agent announces in its Lease.
func (d watchdog) resetWithin(now time.Duration) time.Duration {
	if !d.opened || d.outlived || d.unneeded(now) {
		return 0
	}
	return d.bound()
}

// actual returns how long a configured time really takes.
func (d watchdog) actual(t time.Duration) time.Duration {
	return t + t*time.Duration(d.slowPercent)/100
}

func (d watchdog) hasContact(now time.Duration) bool {
	return d.contacted && !d.outlived && now-d.lastContact <= d.actual(d.feedTimeout)
}

// apiAnswered records that the API accepted the agent's Lease. If that has withdrawn the deadline of a device that is
// not needed, the agent disarms it.
func (d *watchdog) apiAnswered(now time.Duration) {
	d.outlived = d.outlived || (d.opened && now-d.lastContact > d.actual(d.bound()))
	d.contacted, d.lastContact, d.starving = true, now, d.outlived
	if d.opened && !d.outlived && d.unneeded(now) {
		d.armed, d.opened = false, false
	}
}

// close closes the device as the kernel does when the agent's process ends. The kernel feeds it once more, unless the
// host should have been reset before.
func (d *watchdog) close(now time.Duration) {
	if d.opened && now-d.lastFed <= d.actual(d.timeout) {
		d.lastFed = now
	}
	d.feeder = feeder{}
}

// renewalDue reports whether the agent has to renew its Lease for the sake of its watchdog.
func (w *World) renewalDue() bool {
	d, last := w.Host.Watchdog, w.Host.leaseEntry
	return d.Exists() && (!d.contacted || w.Now-last.At >= d.feedTimeout/4 || last.ResetWithin != d.resetWithin(w.Now))
}

// agentSeesVolume reports whether the agent finds a persistent volume among the host's mounts.
func (w *World) agentSeesVolume() bool {
	mounted := func(p *Pod) bool { return p.Boot == w.Host.Boot && !p.Finished }
	return !w.Host.Watchdog.volumesUnseen && slices.ContainsFunc(w.AllPods(), mounted)
}

// runWatchdog advances agent and device.
func (w *World) runWatchdog() {
	if w.Host.asleep != awake {
		return
	}
	h := &w.Host
	d := &h.Watchdog
	if !d.Exists() || !h.Powered {
		return
	}
	if !h.Agent {
		d.close(w.Now)
	}
	switch {
	case d.armed && w.Now-d.lastFed > d.actual(d.timeout) && !d.broken:
		w.Logf("the watchdog resets the node")
		w.Reboot()
	case h.Kernel && h.Userspace && h.Agent:
		d.runFeeder(w.Now, w.agentSeesVolume())
	default:
		d.paused = d.opened
	}
}

// runFeeder arms the device for a volume, or takes a running timer over, and feeds it. A process that was stopped may
// feed once more when it continues, as it may have decided to before.
func (d *watchdog) runFeeder(now time.Duration, seesVolume bool) {
	if !d.opened && d.hasContact(now) && (seesVolume || d.armed) {
		d.armed, d.opened, d.lastNeeded = true, true, now
	}
	if seesVolume {
		d.lastNeeded = now
	}
	decidedBefore := d.paused && !d.starving
	if d.opened && (d.hasContact(now) || decidedBefore) {
		d.lastFed = now
	}
	d.paused, d.starving = false, !d.hasContact(now)
}

// stopAgent ends the agent in order. Without a volume it disarms the watchdog, if the API accepted its announcement to
// do so.
func (w *World) stopAgent() {
	h := &w.Host
	if h.Watchdog.opened && !w.agentSeesVolume() && w.writeAgentLease(leaseEntry{Heartbeat: true}) {
		h.Watchdog.armed = h.Watchdog.outlived
	}
	h.Agent = false
	h.Watchdog.close(w.Now)
}
