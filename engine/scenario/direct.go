// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// direct is the manager that works on the world directly.
type direct struct {
	*Simulation
	journal.Leader
	number int
	// startedAt is when its process started, and apiAnswered when the API last answered it.
	startedAt, apiAnswered time.Duration
	memory                 memory.Observer
	leases                 *memory.Leases
	// watchedOthers is the version of the other hosts that its watch has delivered.
	watchedOthers int
	// peersDueAt is when the Leases of the peers are read again.
	peersDueAt time.Duration
	// checkAt is when the devices are checked next.
	checkAt time.Duration
	devices map[string]*device
	drill   drillMemory
}

// Direct starts the manager that works on the world directly.
func Direct(s *Simulation, before Manager) Manager {
	number := s.Leader.Number
	m := &direct{Simulation: s, Leader: journal.Leader{Self: strconv.Itoa(number), CallDeadline: journal.DefaultCallDeadline}, number: number,
		startedAt: s.Now, apiAnswered: s.Now, leases: &memory.Leases{}, devices: map[string]*device{}}
	if last, known := before.(*direct); known && s.Leader.WasStandby {
		m.leases = last.leases
	}
	m.memory.Start(m.now())
	m.watch()
	return m
}

func (m *direct) now() evidence.Instant { return evidence.Instant(m.Now) }

func (m *direct) dead() bool { return m.number != m.World.Leader.Number }

// Notice implements Manager.
func (m *direct) Notice() {
	m.watch()
	m.EndSessions()
	m.startCommands()
	m.runDrill()
	m.checkDevices()
}

// Peek implements Manager.
func (m *direct) Peek() {
	m.glance(live)
	m.readOthers(live)
	m.readAgentLeases(live)
}

// Look implements Manager.
func (m *direct) Look() plan.Decision {
	m.watch()
	return m.gather(live, "").Decision
}

// Act implements Manager. It takes the steps of the controllers traffic and hostincident.
func (m *direct) Act() (plan.Decision, []plan.Action) {
	m.watch()
	done := m.restoreTraffic()
	if !m.Journal.Open() {
		cached := m.gather(fromCache, "")
		if !cached.NeedsLiveLook() {
			return cached.Decision, done
		}
		done = append(done, cached.holdFirst()...)
	}
	r := m.gather(live, "")
	r.act()
	r.record()
	if r.inBackground != nil {
		r.inBackground()
	}
	return r.Decision, append(done, r.done...)
}

func (m *direct) restoreTraffic() []plan.Action {
	if !slices.ContainsFunc(m.Pods, (*world.Pod).UnreadyByOthers) || len(m.Journal.Attempts) > 0 || m.Journal.ProofRecorded {
		return nil
	}
	r := m.gather(fromCache, "")
	for _, action := range r.Plan.Only(plan.KeepServing) {
		if p := m.Pod(action.Target); p != nil && p.UnreadyByOthers() {
			_ = r.run(action) // the next round tries again
		}
	}
	return r.done
}

func (r *round) holdFirst() []plan.Action {
	if len(r.FirstHold()) == 0 || r.Incidents.AnyOfBoot(r.Seen.Host) {
		return nil
	}
	if now := r.glance(live); !now.Node.Read || !now.Lease.Read {
		return nil
	}
	confirmed := r.gather(fromCache, "")
	confirmed.runAll(confirmed.FirstHold())
	return confirmed.done
}
