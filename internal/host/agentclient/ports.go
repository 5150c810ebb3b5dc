// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// This file gives what an agent hears at the ports of other hosts to the rule by which the manager judges its own probes.

// Owners tells who has an address of a host, and when that host was healthy. An [observation.Prober] implements it.
type Owners interface {
	OwnerOf(host, address, certificate string, asked evidence.Instant) memory.Owner
	LeaseOf(host string) evidence.Lease
	GuardedHosts() map[string]bool
}

const (
	// surveyEvery is the time between two surveys, and surveyPace that between two requests of one.
	surveyEvery = time.Minute
	surveyPace  = time.Second
)

// survey has the agent probe healthy hosts, until the context ends. Only that shows which of its ports a firewall rejects.
func (a *agentPoller) survey(ctx context.Context) {
	for a.pause(ctx, surveyPace); ctx.Err() == nil; {
		for _, request := range a.surveyRequests() {
			if ctx.Err() == nil {
				a.probe(ctx, request)
				a.pause(ctx, surveyPace)
			}
		}
		a.pause(ctx, surveyEvery)
	}
}

// surveyRequests cover the hosts with guarded pods, and those of the other peers for comparison.
func (a *agentPoller) surveyRequests() [][]probeTask {
	guarded := a.Owners.GuardedHosts()
	a.mu.Lock()
	defer a.mu.Unlock()
	var groups [][]probeTask
	for _, h := range slices.SortedFunc(maps.Values(a.hosts), byName) {
		_, suspect := a.suspects[h.Node]
		wanted := guarded[h.Node] || a.peers[h.Node] != nil
		if !wanted || suspect || !a.canProbe(h) {
			continue
		}
		tasks := portTasks(h, a.port)
		for i := range tasks {
			tasks[i].routine = true
		}
		groups = append(groups, tasks)
	}
	return packRequests(groups)
}

func (a *agentPoller) canProbe(h Host) bool {
	return h.Node != a.node && checkQuestion(wire.Question{Address: h.Address, Port: h.portOrDefault()}) == nil
}

// portTasks returns the questions to the ports of a host's kubelet and of its agent, in that order.
func portTasks(h Host, agentPort int32) []probeTask {
	return []probeTask{
		{host: h.Node, question: wire.Question{Address: h.Address, Port: h.portOrDefault(), TLS: true}},
		{host: h.Node, question: wire.Question{Address: h.Address, Port: agentPort}},
	}
}

// portAnswer is the answer to one of them.
type portAnswer struct {
	probeTask
	answer wire.Answer
}

// judgePorts adds the answers about one host to its history, and returns what they say about it.
func (v *peer) judgePorts(owners Owners, all []portAnswer, asked evidence.Instant) evidence.Port {
	kubelet := all[0]
	host, address := kubelet.host, kubelet.question.Address
	s := v.viewOf(host)
	if s.address != address {
		s.address, s.ports = address, memory.Ports{}
	}
	round := memory.Round{Asked: asked, HeardBefore: s.Agent.Heard}
	var owner memory.Owner
	if owners != nil {
		owner = owners.OwnerOf(host, address, foreign.ID(kubelet.answer.Certificate, foreign.MaxID), asked)
		round.Lease = owners.LeaseOf(host)
	}
	agentIsDown := s.State == evidence.GossipSuspect || s.State == evidence.GossipDead
	for _, one := range all {
		reply := observation.ReplyOf(one.question, one.answer.Outcome)
		reply.Owner = owner
		reply.OthersAnswer = reply.NoRoute && v.reachesOthers(host)
		reply.MayBeClosed = agentIsDown && !one.question.TLS
		if owners != nil && !one.routine && reply.Answer == evidence.AnswerReset {
			reply.RefusedEverywhere = v.refusedEverywhere(owners, host, reply.Port)
		}
		round.Replies = append(round.Replies, reply)
	}
	s.ports.Observe(round)
	return s.ports.Seen
}

// reachesOthers reports whether the peer hears the agent of a third host, and so has not lost its own routes.
func (v *peer) reachesOthers(host string) bool {
	for name, s := range v.views {
		if name != host && name != v.host.Node && s.State == evidence.GossipAlive {
			return true
		}
	}
	return false
}

// refusedEverywhere reports whether the peer was refused at this port of every other host while that was healthy.
func (v *peer) refusedEverywhere(owners Owners, host string, port int32) (everywhere bool) {
	for name, s := range v.views {
		if name == host || s.address == "" {
			continue
		}
		refuses, known := s.ports.Refuses(port, owners.LeaseOf(name))
		if known && !refuses {
			return false
		}
		everywhere = everywhere || refuses
	}
	return everywhere
}

// observePort takes what the ports of the host's kubelet and agent say about it, and reports whether that has changed.
func (s *hostView) observePort(seen evidence.Port, sign evidence.LifeSign) bool {
	if seen.Answer.Rank() > evidence.RankRefused {
		s.PortHeard = latestSign(s.PortHeard, sign)
	}
	if sign.NotBefore < s.PortAsked { // a later request was answered before
		return false
	}
	was := s.Port
	s.Port, s.Heir, s.PortAsked = seen.Answer, seen.Heir, sign.NotBefore
	return was != seen.Answer
}
