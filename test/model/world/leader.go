// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// Leader is the process of the manager that leads.
type Leader struct {
	// Number counts the leaders so far. A manager that finds another number than its own has died.
	Number int
	// Since is when it took over.
	Since time.Duration
	// WasStandby is true if it has watched the Leases and Nodes before it became the leader.
	WasStandby bool
	// Rebooted is true if its own host has rebooted since a manager last saw the host's lease renewed.
	Rebooted bool
	// onNewNode is true if no earlier manager on its node has recorded the last renewals of the host's lease.
	onNewNode bool
	// renewalsBefore counts the renewals of the host's lease before its start.
	renewalsBefore int
	// diesBeforeCall makes it crash once, between journal entry and call.
	diesBeforeCall bool
}

// changeLeader replaces the leader by a new process. Its memory is lost, the journal stays. It loads its node's
// record of answers, which says for every source whether it answered while the kubelet reported.
func (w *World) changeLeader() {
	last, h := w.Leader, &w.Host
	lease := w.leaseSeen()
	heard := evidence.Snapshot{Host: w.ObservedHost(), Node: h.Node, Lease: lease, Port: w.Port()}
	recordIsValid := h.Renewed-w.probes.recordedAt <= evidence.AnswerValidFor
	record := func(c evidence.ProbeHistory) evidence.ProbeHistory {
		return evidence.ProbeHistory{Recorded: recordIsValid && heard.WasReachable(c)}
	}
	next := probes{port: memory.Ports{Seen: evidence.Port{ProbeHistory: record(w.probes.port.Seen.ProbeHistory)}},
		apps: map[string]*appMemory{}, peers: map[string]*peerMemory{}, recordedAt: w.probes.recordedAt}
	for uid, app := range w.probes.apps {
		passed := evidence.ProbeHistory{Recorded: heard.FailureCounts(app.passed, app.signs)}
		next.apps[uid] = &appMemory{since: w.Now, next: w.Now, passed: passed, replied: record(app.replied)}
	}
	w.probes = next
	w.Leader = Leader{Number: last.Number + 1, Since: w.Now, Rebooted: last.Rebooted && !lease.Moved, onNewNode: w.LeaderCameLate() || !recordIsValid,
		renewalsBefore: h.renewals, diesBeforeCall: last.diesBeforeCall}
}

// moveManagers starts a leader on a node that never had a manager, and so has no record of answers.
func (w *World) moveManagers() {
	w.probes = probes{}
	w.changeLeader()
	w.Leader.Rebooted, w.Leader.onNewNode = false, true
}

// LeaderCameLate reports whether no manager ran on the leader's node while the host reported.
func (w *World) LeaderCameLate() bool { return w.Leader.onNewNode && !w.leaseSeen().Moved }

// LeaderReachesOtherKubelet reports whether a kubelet answers the leader that is neither the host's nor that of its own node.
func (w *World) LeaderReachesOtherKubelet() bool {
	blocked := w.applyFirewall(evidence.AnswerSpoke) != evidence.AnswerSpoke || w.network.leaderLostRoutes
	return !blocked && slices.ContainsFunc(w.Cluster.Others, func(o Other) bool { return o.Name != OwnHost && !o.Absent })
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
