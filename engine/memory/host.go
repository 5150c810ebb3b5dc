// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// UID identifies an object of the API.
type UID string

// Host is what an observer remembers of one host, across its incidents.
type Host struct {
	// Attestations has a timer for each HostAttestation of the host.
	Attestations Timers[UID]
	Writes       Writes
	tolerations  Timers[Toleration]
	overdue      Timers[string]
	mounts       Timers[string]
	// blindAt is when a verdict on it last found the observer's view bad. The observer's lock guards it.
	blindAt evidence.Instant

	mu      sync.Mutex
	taint   streak[taintState]
	machine streak[string]
	ready   streak[evidence.Ready]
	// named is the machine and the boot that the Node named last.
	named     evidence.Host
	incidents map[UID]*Incident
	// hadMaintenance is true once a maintenance was seen under way, because its annotation may be removed before its end.
	hadMaintenance bool
	inMaintenance  streak[bool]
}

// taintState says whether one Node has Holdfast's taint in one boot.
type taintState struct {
	nodeUID, bootID string
	tainted         bool
}

// ObserveNode takes a Node that was read, and returns it with the instants since which it has had its taint and its machine.
// A read from a cache is not remembered and gets no age, because a cache may lag.
func (h *Host) ObserveNode(n evidence.Node, live bool) evidence.Node {
	if !live {
		n.FencedTaintSince, n.MachineSince = n.At, n.At
		return n
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	n.MachineSince = h.machine.observe(n.SystemUUID, n.At)
	n.ReadyUnchangedFor = n.At.Sub(h.ready.observe(n.Ready, n.At))
	if since := h.taint.observe(taintState{n.UID, n.BootID, n.FencedTaint}, n.At); n.FencedTaint {
		n.FencedTaintSince = since
	}
	return n
}

// Identify takes what a read of the Node has shown. If that is nothing, because the Node is missing or was not read, it
// returns what the Node named last: an incident that names no machine would take every machine for another.
func (h *Host) Identify(shown evidence.Host) evidence.Host {
	h.mu.Lock()
	defer h.mu.Unlock()
	if shown.NodeUID != "" || h.named.NodeUID == "" {
		h.named = shown
	}
	return h.named
}

// Tainted notes that the API server has just accepted Holdfast's taint for the Node.
func (h *Host) Tainted(n evidence.Node, now evidence.Instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.taint.observe(taintState{n.UID, n.BootID, true}, now)
}

// ObserveMaintenance takes what the Node declares now, and returns it with the end of a maintenance that it no longer
// declares.
func (h *Host) ObserveMaintenance(declared evidence.Maintenance, now evidence.Instant) evidence.Maintenance {
	h.mu.Lock()
	defer h.mu.Unlock()
	ongoing := declared.Set && declared.Left > 0
	ended := h.inMaintenance.observe(ongoing, now)
	if h.hadMaintenance = h.hadMaintenance || ongoing; ongoing || !h.hadMaintenance {
		return declared
	}
	left := ended.Sub(now)
	if declared.Set {
		left = max(left, declared.Left)
	}
	declared.Set, declared.Left = true, left
	return declared
}

// Leaving is a pod or a volume that the host's kubelet has to get rid of.
type Leaving struct {
	// Key identifies it.
	Key string
	// Grace is how long a kubelet may take. One that returns begins this time anew.
	Grace time.Duration
}

// Overdue takes all that is leaving the host, and returns by how much each has outlasted its time, which is negative
// before. Only time in which the kubelet reports counts.
func (h *Host) Overdue(all []Leaving, seen *evidence.Snapshot, now evidence.Instant) []time.Duration {
	if seen.Node.Ready != evidence.ReadyTrue || (verdict.Policy{}).LeaseLate(seen.Lease) {
		h.overdue.Keep(func(string) bool { return false })
		return nil
	}
	if seen.Listed { // a list that has failed does not show that anything has left
		h.overdue.Keep(func(key string) bool { return slices.ContainsFunc(all, func(l Leaving) bool { return l.Key == key }) })
	}
	var overdue []time.Duration
	for _, l := range all {
		overdue = append(overdue, h.overdue.For(l.Key, now)-l.Grace)
	}
	return overdue
}

// AddMountAges notes in the snapshot for how long each volume has been left mounted.
func (h *Host) AddMountAges(seen *evidence.Snapshot, now evidence.Instant) {
	if !seen.Listed || !seen.Node.Read {
		return
	}
	var left []string
	for i := range seen.Attachments {
		if a := &seen.Attachments[i]; seen.LeftMounted(*a) {
			a.MountedFor = h.mounts.For(a.Name, now)
			left = append(left, a.Name)
		}
	}
	h.mounts.Keep(func(name string) bool { return slices.Contains(left, name) })
}

// Incident returns the memory of one of the host's incidents.
func (h *Host) Incident(uid UID, now evidence.Instant) *Incident {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, known := h.incidents[uid]
	incident := entry(&h.incidents, uid)
	if !known {
		incident.KnownSince = now
	}
	return incident
}

// EndIncidents forgets all incidents but the open one, as a live read that was sent at the instant asked shows it. An
// incident that became known later may be missing from that read only because it is new.
func (h *Host) EndIncidents(open UID, asked evidence.Instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.incidents, func(uid UID, i *Incident) bool { return uid != open && i.KnownSince < asked })
}
