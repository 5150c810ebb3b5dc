// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hypervisor

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// observationLasts is how long after an observation the VM's destruction counts. Later a VM with that UUID may have been
	// restored where the account cannot read it.
	observationLasts = time.Hour
	// recordLasts is how long a machine is remembered that nobody asks about.
	recordLasts = 24 * time.Hour
)

// Memory has the VM in which each host was last seen. The platforms' records of tasks name a VM by its ID only, and a copy
// of a VM has its UUID under another ID. Without the memory no VM is Gone. The zero value is empty.
type Memory struct {
	mu      sync.Mutex
	records map[Key]record
}

// Key names a host's UUID on one platform.
type Key struct{ Platform, UUID string }

// Observation is a reading that found a VM on or off.
type Observation struct {
	VM
	// At is when the reading began.
	At time.Time
}

type record struct {
	last Observation
	// ran is the ID of the VM that last ran as the only one with the UUID. copied is set if several have had it since.
	ran    string
	copied bool
	used   time.Time
}

// change calls do with the record of a host, and keeps the result.
func (m *Memory) change(key Key, do func(*record)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.records == nil {
		m.records = map[Key]record{}
	}
	r, known := m.records[key]
	if !known {
		maps.DeleteFunc(m.records, func(_ Key, r record) bool { return time.Since(r.used) > recordLasts })
	}
	do(&r)
	r.used = time.Now()
	m.records[key] = r
}

// Note remembers a reading of the only VM that was found for the host, and returns what of it can be believed.
// A VM that is off may be a copy of one that runs and is not listed. complete means that the search has left out no VM.
func (m *Memory) Note(key Key, seen Observation, complete bool) VM {
	if seen.Foreign = fencing.SameMachine(seen.UUID, key.UUID) != nil; seen.Foreign {
		return seen.VM
	}
	m.change(key, func(r *record) {
		switch {
		case seen.Power == fencing.PowerOn:
			r.ran, r.copied = seen.ID, false
		case seen.Power == fencing.PowerOff && (r.copied || r.ran != seen.ID && (r.ran != "" || !complete)):
			seen.Power = fencing.PowerUnreadable
			seen.State = "is off, but another VM with its UUID may be the node's: start this one if it is the node's, or else let the account read the right one"
		}
		if r.last = seen; seen.Power == fencing.PowerUnreadable {
			r.last = Observation{}
		}
	})
	return seen.VM
}

// Several remembers that these VMs all have the host's UUID, and returns the error for it.
func (m *Memory) Several(key Key, ids []string) error {
	m.change(key, func(r *record) { *r = record{copied: true} })
	return fmt.Errorf("%w: the VMs %s all have the UUID %s, as after a clone, a restore or a replication: give the copies new UUIDs, or let the account read only the node's VM",
		fencing.ErrIdentity, foreign.Text(strings.Join(ids, " and ")), key.UUID)
}

// Last returns the last reading of a host's VM, if that is recent and found it on or off.
func (m *Memory) Last(key Key) (last Observation, ok bool) {
	m.change(key, func(r *record) { last = r.last })
	return last, time.Since(last.At) < observationLasts
}

// Destroyed returns the VM of an observation as gone.
func (s Observation) Destroyed() VM {
	return VM{ID: s.ID, UUID: s.UUID, Power: fencing.PowerGone, State: "was destroyed"}
}
