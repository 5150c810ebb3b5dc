// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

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
	signs                   evidence.FailureSigns
	serving                 evidence.Serving
}

// probes are the results of the leader's probes, and of its questions to the agents. They are lost with it.
type probes struct {
	port  memory.Ports
	apps  map[string]*appMemory
	peers map[string]*peerMemory
	// recordedAt is the last renewal in the record of answers, which is kept up only while the host has a probed pod.
	recordedAt time.Duration
}

// Probe lets the leader probe the host's port and the applications that are due, and ask the agents.
func (w *World) Probe() {
	w.probePort()
	for _, p := range w.Pods {
		if p.Controller == Job || p.HasEnded() {
			delete(w.probes.apps, p.UID)
		} else {
			w.probeApp(p)
			w.probes.recordedAt = w.Host.Renewed
		}
	}
	for _, x := range w.Peers {
		w.askPeer(x)
	}
}

// Port returns the results of the probes of the kubelet's port.
func (w *World) Port() evidence.Port { return w.probes.port.Seen }

func (w *World) probePort() {
	port := &w.probes.port
	before := port.Seen.Answer
	defer func() { w.Changed = w.Changed || port.Seen.Answer != before }()
	if w.Host.PortUnasked {
		port.Seen.Answer, port.Seen.Heir, port.Seen.Asked = evidence.AnswerUnread, "", 0
		return
	}
	reply := w.kubeletReply(w.Host.Reachable)
	if w.network.leaderLostRoutes {
		reply = memory.Reply{Port: kubeletPort, NoRoute: true}
	}
	port.Observe(memory.Round{Asked: evidence.Instant(w.Now), Replies: []memory.Reply{reply}, Lease: w.leaseSeen(), HeardBefore: port.Seen.Recorded})
}

// applyFirewall returns the answer of port 10250 to hosts outside the control plane, behind the firewall.
func (w *World) applyFirewall(answer evidence.Answer) evidence.Answer {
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
func (h Host) port(reached bool) evidence.Answer {
	switch {
	case !reached || !h.Powered || !h.Kernel:
		return evidence.AnswerNone
	case h.Userspace && h.Kubelet && !h.kubeletFrozen:
		return evidence.AnswerSpoke
	case h.Kubelet:
		return evidence.AnswerAccepted
	default:
		return evidence.AnswerReset
	}
}

// agentPort returns the answer of the agent's port to other agents. The kernel refuses if no agent listens. A running
// agent is heard by gossip instead.
func (h Host) agentPort(reached bool) evidence.Answer {
	if reached && h.Powered && h.Kernel && h.Userspace && !h.Agent {
		return evidence.AnswerReset
	}
	return evidence.AnswerUnread
}

func (w *World) probeApp(p *Pod) {
	m, ok := w.probes.apps[p.UID]
	if !ok {
		m = &appMemory{since: w.Now, next: w.Now}
		w.probes.apps[p.UID] = m
	}
	m.signs.AddReport(!p.reportedUnready, evidence.Instant(w.Now))
	if !p.Probed {
		m.serving, m.good, m.bad = evidence.ServingUnread, 0, 0
		return
	}
	if w.Now < m.next {
		return
	}
	m.next = w.Now + ProbeEvery
	before := m.serving
	defer func() { w.Changed = w.Changed || m.serving != before }()
	reply := replyNone
	if w.Host.Reachable && !w.network.leaderLostRoutes {
		reply = w.replyOf(p)
	}
	m.answered, m.onlyAccepted = reply == replyPasses, reply == replyMute || reply == replyDeclines
	m.refused = reply == replyRefused || p.ProbesBlocked && w.firewall == "rejects" || w.heirRefuses(p)
	if m.onlyAccepted {
		m.lastOnlyAccepted = w.Now
	}
	if reply == replyDeclines && !p.hasOwnProbes && !p.InMesh {
		m.signs.AddReply()
	}
	if reply == replyMute && !p.InMesh {
		m.signs.AddMute(evidence.Instant(w.Now))
	}
	if reply == replyNone {
		m.signs.AddDrop(evidence.Instant(w.Now))
	}
	m.passed.AddProbe(m.answered, evidence.Instant(w.Now))
	m.replied.AddProbe(m.answered || m.onlyAccepted, evidence.Instant(w.Now))
	switch {
	case m.answered:
		m.signs.AddPass()
		m.hasAnswer, m.lastAnswer = true, w.Now
		m.good, m.bad, m.serving = m.good+1, 0, evidence.ServingYes
	default:
		m.good, m.bad = 0, m.bad+1
		if m.bad >= probeFailures {
			m.serving = evidence.ServingNo
		}
	}
	if m.refused {
		m.hasRefusal, m.lastRefusal = true, w.Now
	}
}

// Probed returns the results of a pod's probes, without what only its object tells.
func (w *World) Probed(p *Pod) (evidence.App, bool) {
	m := w.probes.apps[p.UID]
	if m == nil {
		return evidence.App{}, false
	}
	a := evidence.App{
		App: p.App, Pod: p.Name, PodUID: p.UID, TCPOnly: p.TCPOnly, Serving: m.serving, Asked: 1, Passed: m.passed, Replied: m.replied, Signs: m.signs,
		HasAnswer: m.hasAnswer, LastAnswer: evidence.Instant(m.lastAnswer),
		Refused: m.refused, HasRefusal: m.hasRefusal, LastRefusal: evidence.Instant(m.lastRefusal),
		UnexpectedAnswer: m.onlyAccepted, HasUnexpectedAnswer: m.lastOnlyAccepted > 0, LastUnexpectedAnswer: evidence.Instant(m.lastOnlyAccepted),
	}
	a.Replied.Failing = a.Replied.Failing && !w.network.leaderLostRoutes // as the prober judges a missing route
	switch {
	case m.answered:
		a.Answered = 1
	case m.hasAnswer:
		a.FailingFor = w.Now - m.lastAnswer
	default:
		a.FailingFor = w.Now - m.since
	}
	return a, true
}
