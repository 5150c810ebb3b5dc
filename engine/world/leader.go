// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// Leader is the process of the manager that leads.
type Leader struct {
	// Number counts the leaders so far. A manager that finds another number than its own has died.
	Number int
	// since is when it took over.
	since time.Duration
	// WasStandby is true if it has watched the Leases and Nodes before it became the leader.
	WasStandby bool
	// Rebooted is true if its own host has rebooted since a manager last saw the host's lease renewed.
	Rebooted bool
	// renewalsBefore counts the renewals of the host's lease before its start.
	renewalsBefore int
	// diesBeforeCall makes it crash once, between journal entry and call.
	diesBeforeCall bool
}

// changeLeader replaces the leader by a new process. Its memory is lost, the journal stays. The replicas' probe results are
// stored in the API, so the next leader knows for every source whether it answered while the kubelet reported.
func (w *World) changeLeader() {
	last, h := w.Leader, &w.Host
	lease := w.leaseSeen()
	heard := evidence.Snapshot{Host: w.ObservedHost(), Node: h.Node, Lease: lease}
	record := func(c evidence.ProbeHistory) evidence.ProbeHistory {
		return evidence.ProbeHistory{Recorded: heard.WasReachable(c)}
	}
	next := probes{port: memory.Ports{Seen: evidence.Port{ProbeHistory: record(w.probes.port.Seen.ProbeHistory)}},
		apps: map[string]*appMemory{}, peers: map[string]*peerMemory{}}
	for uid, app := range w.probes.apps {
		next.apps[uid] = &appMemory{since: w.Now, next: w.Now, passed: record(app.passed), replied: record(app.replied)}
	}
	w.probes = next
	w.Leader = Leader{Number: last.Number + 1, since: w.Now, Rebooted: last.Rebooted && !lease.Moved,
		renewalsBefore: h.renewals, diesBeforeCall: last.diesBeforeCall}
}

// leaderDiesBeforeCall is asked right before a call that cannot be undone. It reports whether the leader has died instead.
func (w *World) leaderDiesBeforeCall() bool {
	if !w.Leader.diesBeforeCall {
		return false
	}
	w.Leader.diesBeforeCall = false
	w.Logf("the leader dies after the journal and before the call")
	w.changeLeader()
	return true
}

// Name is the leader's identity in the managers' Lease.
func (l *Leader) Name() string { return "manager-" + strconv.Itoa(l.Number) }
