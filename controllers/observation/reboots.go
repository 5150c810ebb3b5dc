// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// maxReboots is how many reboots are remembered.
	maxReboots = 256
	// bootReportedWithin is how long after its first lease renewal a kubelet has reported its new boot ID.
	bootReportedWithin = time.Minute
)

// bootHistory remembers which hosts have rebooted, and since when they had been silent. The zero value is ready to use.
type bootHistory struct {
	hosts map[string]*hostBoot
	// reboots has the latest last. Its elements never change, so readers may share it.
	reboots []evidence.Reboot
}

type hostBoot struct {
	id string
	// gapBegan and gapEnded are the two renewals around the last long gap in the host's lease.
	gapBegan, gapEnded evidence.Instant
}

// renewed notes a renewal of a host's lease, and when the one before was seen.
func (b *bootHistory) renewed(host string, before, now evidence.Instant) {
	if h := b.hosts[host]; h != nil && now.Sub(before) > evidence.OutageAtLeast {
		h.gapBegan, h.gapEnded = before, now
	}
}

// ObserveBoot takes a Node from a watch, and notes if its host has rebooted.
func (l *Leases) ObserveBoot(node *corev1.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, id, now := &l.boots, node.Status.NodeInfo.BootID, l.clock.Instant()
	if b.hosts == nil {
		b.hosts = map[string]*hostBoot{}
	}
	h := b.hosts[node.Name]
	if h == nil || h.id == "" {
		b.hosts[node.Name] = &hostBoot{id: id}
		return
	}
	if h.id == id {
		return
	}
	silentSince := l.knownLease(node.Name, now).RenewalSeen()
	if h.gapEnded != 0 && now.Sub(h.gapEnded) < bootReportedWithin && now.Sub(silentSince) <= evidence.OutageAtLeast {
		silentSince = h.gapBegan // the new boot has renewed the lease already
	}
	b.reboots = append(b.reboots[max(0, len(b.reboots)+1-maxReboots):], evidence.Reboot{Host: node.Name, OldBoot: h.id, SilentSince: silentSince, BackAt: now})
	*h = hostBoot{id: id}
}

// Reboots returns the latest reboots of all hosts. The caller must not change them.
func (l *Leases) Reboots() []evidence.Reboot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.boots.reboots
}

// bootOf returns the boot ID that a host's Node shows. It is empty if that is not known.
func (l *Leases) bootOf(host string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.boots.hosts[host]; h != nil {
		return h.id
	}
	return ""
}
