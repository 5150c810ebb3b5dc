// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// maxReboots is how many reboots are remembered.
	maxReboots = 256
	// bootReportedWithin is how long after its first lease renewal a kubelet has reported its new boot ID.
	bootReportedWithin = time.Minute
)

type hostBoot struct {
	id string
	// seen is when it replaced another, or zero.
	seen evidence.Instant
	// gapBegan and gapEnded are the two renewals around the last long gap in the host's lease.
	gapBegan, gapEnded evidence.Instant
}

// renewed notes a renewal of the host's lease, and when the one before was seen.
func (b *hostBoot) renewed(before, now evidence.Instant) {
	if now.Sub(before) > evidence.OutageAtLeast {
		b.gapBegan, b.gapEnded = before, now
	}
}

// ObserveBootID takes the boot ID of a Node from a watch, and notes if its host has rebooted.
func (l *Leases) ObserveBootID(host, id string, now evidence.Instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := entry(&l.hosts, host)
	old := h.boot
	if old.id == id {
		return
	}
	if h.boot = (hostBoot{id: id}); old.id == "" {
		return
	}
	h.boot.seen = now
	silentSince := h.lease(now, 0).RenewalSeen()
	if old.gapEnded != 0 && now.Sub(old.gapEnded) < bootReportedWithin && now.Sub(silentSince) <= evidence.OutageAtLeast {
		silentSince = old.gapBegan // the new boot has renewed the lease already
	}
	kept := l.reboots[max(0, len(l.reboots)+1-maxReboots):]
	l.reboots = append(kept, evidence.Reboot{Host: host, OldBoot: old.id, SilentSince: silentSince, BackAt: now})
}

// Reboots returns the latest reboots of all hosts. The caller must not change them.
func (l *Leases) Reboots() []evidence.Reboot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reboots
}

// BootOf returns the boot ID that a host's Node shows. It is empty if that is not known.
func (l *Leases) BootOf(host string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.of(host).boot.id
}
