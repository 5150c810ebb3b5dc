// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// observer is the memory of one leader. A crash loses all of it.
type observer struct {
	began          time.Duration // or when the last verdict Blind was given
	connected      time.Duration // or when it was last found cut off from the API
	leads          time.Duration // since when it is the leader
	started        time.Duration // when the managers' processes started
	rebooted       bool          // its own host has rebooted since the host's lease was last seen renewed
	lease, status  observedValue
	ownHost        observedValue
	agentLease     observedValue
	lastEntry      leaseEntry // the entry that was read last
	watchdogFailed bool
	others         observedValue
	port           evidence.Port
	apps           map[string]*appMemory
	drill          drillMemory
	power          map[string]evidence.Power
	reading        map[string]*session // of devices that have not answered yet
	offBoot        map[string]string   // the boot in which a device was read, for FirstOff
	fenced         time.Duration       // since when the taint is seen on the Node in this boot
	apiAnswered    time.Duration
	attempts       map[string]time.Duration // first seen, by id and state
	own            map[string]bool
	boot           string
	machine        string // the machine that the Node names; machineSince is since when
	machineSince   time.Duration
	attested       map[string]time.Duration // first seen, by name
	proven         time.Duration            // first seen that proof is written down
	reportSeen     time.Duration            // first seen that the provider reports the machine as gone
	peers          map[string]*peerMemory
	changed        bool // an answer changed: look now
}

// observedValue is a value that changes, as the observer sees it.
type observedValue struct {
	value               int
	known, changed      bool
	firstSeen, lastRead time.Duration
	notBefore           time.Duration
}

func (m *observedValue) observe(value int, at time.Duration) {
	switch {
	case !m.known:
		m.known, m.value, m.firstSeen = true, value, at
	case value != m.value:
		m.value, m.firstSeen, m.changed, m.notBefore = value, at, true, m.lastRead
	}
	m.lastRead = at
}

// readAgentLease reads the Lease of the host's own agent.
func (e *observer) readAgentLease(x leaseEntry, now time.Duration) {
	if x.count != e.agentLease.value {
		due := evidence.AgentLease{ResetWithin: e.lastEntry.resetWithin}.ResetCertainAfter()
		late := due > 0 && e.agentLease.lastRead-e.agentLease.firstSeen >= due
		e.watchdogFailed, e.lastEntry = x.boot == e.lastEntry.boot && (e.watchdogFailed || late), x
	}
	e.agentLease.observe(x.count, now)
}

type appMemory struct {
	next                    time.Duration
	since                   time.Duration
	good, bad               int
	answered, refused       bool
	hasAnswer, hasRefusal   bool
	lastAnswer, lastRefusal time.Duration
	onlyAccepted            bool // by the kernel of a frozen host
	lastOnlyAccepted        time.Duration
	passed, replied         evidence.ProbeHistory
	serving                 evidence.Serving
}

// restartObserver replaces the observer after a crash or a change of leader. Its memory is lost, the journal stays. The
// replicas' probe results are stored in the API, so the next leader knows for every source whether it ever answered.
func (w *Simulation) restartObserver() {
	var heard evidence.Snapshot
	if w.observerCount++; w.observerCount > 1 {
		heard = w.Snapshot()
	}
	defer w.restoreRecords(heard)
	w.observer = observer{began: w.now, connected: w.now, leads: w.now, started: w.observer.started, rebooted: w.observer.rebooted && !w.observer.lease.changed,
		apps: map[string]*appMemory{}, power: map[string]evidence.Power{}, reading: map[string]*session{}, offBoot: map[string]string{}, attempts: map[string]time.Duration{},
		own: map[string]bool{}, attested: map[string]time.Duration{}, peers: map[string]*peerMemory{}, apiAnswered: w.now}
}

// restoreRecords gives a new observer the probe results that the last one had stored.
func (w *Simulation) restoreRecords(before evidence.Snapshot) {
	w.observer.port.ProbeHistory.Recorded = before.WasReachable(before.Port.ProbeHistory)
	for _, a := range before.Apps {
		w.observer.apps[a.PodUID] = &appMemory{since: w.now, next: w.now,
			passed: evidence.ProbeHistory{Recorded: before.WasReachable(a.Passed)}, replied: evidence.ProbeHistory{Recorded: before.WasReachable(a.Replied)}}
	}
}

// observe reads every source once. acting is true if the caller acts on the result.
func (w *Simulation) observe(acting bool) {
	h, e := w.host, &w.observer
	if !w.cluster.apiSilent {
		e.apiAnswered = w.now
		if !h.leaseUnread && !h.leaseDeleted {
			e.lease.observe(h.renewals, w.now)
		}
		if !h.leaseUnread && h.leaseEntry.count > 0 {
			e.readAgentLease(h.leaseEntry, w.now)
		}
		e.others.observe(w.cluster.othersCount, w.now)
		e.ownHost.observe(w.cluster.ownCount, w.now)
		if !h.nodeUnread && !h.node.Missing {
			if e.boot != h.node.BootID {
				e.status, e.boot, e.fenced = observedValue{}, h.node.BootID, 0
			}
			if e.machine != h.node.SystemUUID {
				e.machine, e.machineSince = h.node.SystemUUID, w.now
			}
			e.status.observe(h.statuses, w.now)
			switch {
			case !h.node.FencedTaint:
				e.fenced = 0
			case e.fenced == 0:
				e.fenced = w.now
			}
		}
	}
	for _, a := range w.attestations {
		if _, known := e.attested[a.Name]; !known && !w.cluster.apiSilent {
			e.attested[a.Name] = w.now
		}
	}
	if !w.journal.ProofRecorded {
		e.proven = 0
	} else if e.proven == 0 {
		e.proven = w.now
	}
	w.probePort()
	for _, p := range w.pods {
		w.probeApp(p)
	}
	for _, x := range w.peers {
		w.askPeer(x)
	}
	for _, a := range w.journal.Attempts {
		for _, key := range []string{a.ID + string(a.State), a.ID + attemptKey(a)} {
			if e.attempts[key] == 0 {
				e.attempts[key] = w.now
			}
		}
	}
	w.readDevices(acting)
}

// attemptKey returns the state under which the start of an attempt's state is remembered. Accepted and Settled share
// one, since settling changes nothing for an accepted command.
func attemptKey(a evidence.Attempt) string {
	if a.Accepted() {
		return "taken"
	}
	return string(a.State)
}

func (w *Simulation) probePort() {
	h, port := w.host, &w.observer.port
	before := port.Answer
	defer func() { w.observer.changed = w.observer.changed || port.Answer != before }()
	port.Asked = evidence.Instant(w.now)
	if h.portUnasked {
		port.Answer, port.Asked = evidence.AnswerUnread, 0
		return
	}
	port.Answer = w.applyFirewall(h.port(h.reachable))
	port.ProbeHistory.AddProbe(port.Answer.Rank() > evidence.RankRefused, port.Asked)
	switch port.Answer {
	case evidence.AnswerReset:
		port.HasRefusal, port.LastRefusal = true, port.Asked
	case evidence.AnswerSpoke:
		port.HasSpoken, port.LastSpoke = true, port.Asked
	}
}

// applyFirewall returns the answer of port 10250 to hosts outside the control plane, behind the firewall.
func (w *Simulation) applyFirewall(answer evidence.Answer) evidence.Answer {
	switch w.firewall {
	case "drops":
		return evidence.AnswerNone
	case "rejects":
		return evidence.AnswerReset
	case "rejects for the dead":
		if answer == evidence.AnswerNone {
			return evidence.AnswerReset
		}
	}
	return answer
}

// port returns the answer of the host's port 10250. reached says whether the caller reaches the host.
func (h host) port(reached bool) evidence.Answer {
	switch {
	case !reached || !h.powered || !h.kernel:
		return evidence.AnswerNone
	case h.userspace && h.kubelet:
		return evidence.AnswerSpoke
	case h.kubelet:
		return evidence.AnswerAccepted
	default:
		return evidence.AnswerReset
	}
}

// agentPort returns the answer of the agent's port to other agents. The kernel refuses if no agent listens. A running
// agent is heard by gossip instead.
func (h host) agentPort(reached bool) evidence.Answer {
	if reached && h.powered && h.kernel && h.userspace && !h.agent {
		return evidence.AnswerReset
	}
	return evidence.AnswerUnread
}

func (w *Simulation) probeApp(p *pod) {
	m, ok := w.observer.apps[p.UID]
	if !ok {
		m = &appMemory{since: w.now, next: w.now}
		w.observer.apps[p.UID] = m
	}
	if !p.probed {
		m.serving, m.good, m.bad = evidence.ServingUnread, 0, 0
		return
	}
	if w.now < m.next {
		return
	}
	m.next = w.now + probeEvery
	before := m.serving
	defer func() { w.observer.changed = w.observer.changed || m.serving != before }()
	h := w.host
	reached := h.reachable && h.powered && h.kernel && !p.probesBlocked
	m.answered = reached && (h.userspace && p.serves || p.tcpOnly && !h.userspace)
	m.refused = reached && h.userspace && !p.serves || p.probesBlocked && w.firewall == "rejects"
	if m.onlyAccepted = reached && !h.userspace && !m.answered; m.onlyAccepted {
		m.lastOnlyAccepted = w.now
	}
	m.passed.AddProbe(m.answered, evidence.Instant(w.now))
	m.replied.AddProbe(m.answered || m.onlyAccepted, evidence.Instant(w.now))
	switch {
	case m.answered:
		m.hasAnswer, m.lastAnswer = true, w.now
		m.good, m.bad, m.serving = m.good+1, 0, evidence.ServingYes
	default:
		m.good, m.bad = 0, m.bad+1
		if m.bad >= probeFailures {
			m.serving = evidence.ServingNo
		}
	}
	if m.refused {
		m.hasRefusal, m.lastRefusal = true, w.now
	}
}

// Snapshot returns what the observer knows now.
func (w *Simulation) Snapshot() evidence.Snapshot {
	h, e := w.host, &w.observer
	now := evidence.Instant(w.now)
	s := evidence.Snapshot{At: now, Listed: !h.listsUnread && !w.cluster.apiSilent, Journal: w.journalNow(), Port: e.port}
	s.Host = w.observedHost()
	s.Node = evidence.Node{At: now}
	if !h.nodeUnread && !w.cluster.apiSilent {
		s.Node = h.node
		s.Node.Read, s.Node.At, s.Node.FencedTaintSince, s.Node.MachineSince = true, now, evidence.Instant(e.fenced), evidence.Instant(e.machineSince)
		if h.node.Missing {
			s.Node = evidence.Node{Read: true, Missing: true, At: now}
		}
	}
	s.Node.StatusSeen, s.Node.StatusNotBefore = e.status.changed, evidence.Instant(e.status.notBefore)
	s.Lease = evidence.Lease{Read: !h.leaseUnread && !w.cluster.apiSilent, Missing: h.leaseDeleted, At: now, Duration: leaseDuration,
		Age: w.now - e.lease.firstSeen, Moved: e.lease.changed, NotBefore: evidence.Instant(e.lease.notBefore)}
	for _, d := range w.devices {
		s.Power = append(s.Power, w.powerNow(d))
	}
	for _, p := range w.pods {
		if m := e.apps[p.UID]; m != nil {
			s.Apps = append(s.Apps, w.appNow(p, m))
		}
		if s.Listed {
			writer := p.Writer
			writer.Held, writer.EvictionDue = p.HeldBy != "" && p.HeldBy == w.journal.Name, w.now-w.cluster.tolerantSince >= evictAfter
			s.Writers = append(s.Writers, writer)
		}
	}
	if s.Listed {
		s.RestorePoints = w.restorePointsNow()
		s.Attachments, s.Successors, s.SuccessorObstacle = slices.Clone(w.attached), slices.Clone(w.successors), w.successorObstacle()
	}
	for _, a := range w.attestations {
		if seen, ok := e.attested[a.Name]; ok && !w.cluster.apiSilent {
			a.At, a.FirstSeen, a.Expired = now, evidence.Instant(seen), w.now-a.createdAt >= a.validFor
			s.Attestations = append(s.Attestations, a.Attestation)
		}
	}
	s.AgentReports, s.AgentLease, s.Addresses = w.agentReportsNow(), w.agentLease(), w.addressesNow()
	s.Repairs = evidence.Repairs{Read: s.Listed, Tried: w.repairs.at > 0, Failed: w.repairs.failed}
	if s.Repairs.Tried {
		s.Repairs.Ago = w.now - w.repairs.at
	}
	if w.otherRepair.at > 0 {
		s.Repairs.OtherHost, s.Repairs.OtherHostAgo = "another", w.now-w.otherRepair.at
	}
	if w.maintenanceEnd > 0 && s.Node.Read && !s.Node.Missing {
		s.Maintenance = evidence.Maintenance{Set: true, Left: w.maintenanceEnd - w.now}
	}
	if w.journal.Open() && s.Node.Read && !s.Node.Missing && w.cloud.providerID != "" {
		s.Machine = w.machineNow()
	}
	s.Storage = w.storageNow()
	s.Cluster, s.Stuck = w.clusterNow(s.Lease), w.stuckNow()
	w.readDetach(&s)
	return s
}

// stuckNow returns the first pod that has outlasted its grace period.
func (w *Simulation) stuckNow() evidence.Stuck {
	for _, p := range w.pods {
		if since := max(p.deletedAt+gracePeriod, w.observer.leads); p.Terminating && !p.Removed && w.now > since {
			return evidence.Stuck{What: "pod " + p.Name + " has outlasted its grace period", For: w.now - since, FailsElsewhere: w.storage.failsElsewhere}
		}
	}
	return evidence.Stuck{}
}

func (w *Simulation) appNow(p *pod, m *appMemory) evidence.App {
	a := evidence.App{App: p.App, Pod: p.Name, PodUID: p.UID, Exclusive: !p.sharesAddress, HostNetwork: len(p.Addresses) == 0, TCPOnly: p.tcpOnly, Serving: m.serving, Asked: 1, Refused: m.refused,
		HasAnswer: m.hasAnswer, LastAnswer: evidence.Instant(m.lastAnswer), HasRefusal: m.hasRefusal, LastRefusal: evidence.Instant(m.lastRefusal),
		UnexpectedAnswer: m.onlyAccepted, HasUnexpectedAnswer: m.lastOnlyAccepted > 0, LastUnexpectedAnswer: evidence.Instant(m.lastOnlyAccepted),
		Passed: m.passed, Replied: m.replied, EndpointReady: p.ready, WasReady: p.wasReady, Role: p.role, RoleTakenBy: p.roleTakenBy,
		EndpointShouldBeReady: p.containersReady && !p.ready && !p.Terminating}
	switch {
	case m.answered:
		a.Answered = 1
	case m.hasAnswer:
		a.FailingFor = w.now - m.lastAnswer
	default:
		a.FailingFor = w.now - m.since
	}
	return a
}

// journalNow returns the journal, with the fields of its attempts that only this observer can fill.
func (w *Simulation) journalNow() evidence.Journal {
	j := w.journal
	j.Attempts = slices.Clone(j.Attempts)
	j.Pods = len(j.ExpectedPods)
	if j.Open() {
		j.StepFor, j.OpenFor = w.now-w.stepSince, w.now-max(w.openedAt, w.observer.leads)
	}
	j.ProvenSince = evidence.Instant(w.observer.proven)
	if j.PowerBack.Commands > 0 {
		j.PowerBack.Ago = w.now - w.onAt
	}
	if w.shutdownAt > 0 {
		j.Shutdown = evidence.Shutdown{Announced: true, Ago: w.now - w.shutdownAt}
	}
	for i := range j.Attempts {
		a := &j.Attempts[i]
		first, ok := w.observer.attempts[a.ID+string(a.State)]
		if !ok {
			first = w.now
		}
		since := w.now - first
		a.Own = w.observer.own[a.ID]
		call := w.calls[a.ID]
		a.CallEnded = a.Own && w.now >= call.ends || !a.Own && since > call.length
		a.EffectOverdue = since > settleTime
		a.StateSince = evidence.Instant(w.observer.attempts[a.ID+attemptKey(*a)])
		a.EffectDue = evidence.Instant(first + max(settleTime, call.length))
	}
	return j
}

// Decide gives the verdict on the present snapshot.
func (w *Simulation) Decide() (verdict.Result, evidence.Snapshot) {
	s := w.Snapshot()
	found := verdict.Decide(s, w.policy())
	if found.Blind() {
		w.observer.began = w.now
	}
	if found.Deaf() {
		w.observer.connected = w.now
	}
	return found, s
}
