// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// This file has the network between the observers and the host's own address, which may answer in the host's place. The
// replies pass through the rule that the manager uses.

const (
	kubeletPort, agentPort = 10250, 7947
	// registersWithin is how long a new node's kubelet answers before the API shows its Node.
	registersWithin = 5 * time.Second
)

// heir says who has taken over the host's address.
type heir uint8

const (
	noHeir heir = iota
	// heirNode: another node, as with a virtual address. heirNewNode: one that has not registered yet.
	heirNode
	heirNewNode
	// heirPod: a pod on another node, which refuses every connection.
	heirPod
)

// network is the true state of that network.
type network struct {
	heir heir
	// rejectsAgents: a firewall between the hosts rejects the agents' port.
	rejectsAgents bool
	// followsHosts: a router has a route to the host only while that announces it. routeWithdrawn: it has none now.
	followsHosts, routeWithdrawn bool
	// leaderLostRoutes: the manager's own pod has no route to anything but the API server.
	leaderLostRoutes bool
}

var networkPhrases = []Phrase{
	{"firewall rejects the agents' port between hosts", noArgs(func(w *World) { w.network.rejectsAgents = true })},
	{"router has no route to dead hosts", noArgs(func(w *World) { w.network.followsHosts = true })},
	{"router loses its route to the host", noArgs(func(w *World) { w.network.routeWithdrawn = true })},
	{"router has its route again", noArgs(func(w *World) { w.network.routeWithdrawn = false })},
	{"another node takes the host's address", noArgs(func(w *World) { w.network.heir = heirNode })},
	{"a new node takes the host's address", noArgs((*World).addNewHeir)},
	{"a pod takes the host's address", noArgs(func(w *World) { w.network.heir = heirPod })},
	{"host gets its address back", noArgs(func(w *World) { w.network.heir = noHeir })},
	{"manager loses its routes", noArgs(func(w *World) { w.network.leaderLostRoutes = true })},
	{"manager has its routes again", noArgs(func(w *World) { w.network.leaderLostRoutes = false })},
}

func (w *World) addNewHeir() {
	w.network.heir = heirNewNode
	w.Schedule(registersWithin, func() {
		if w.network.heir == heirNewNode {
			w.network.heir = heirNode
		}
	})
}

// HasAddress reports whether packets to the host's own address can arrive there. Those to its pods take other routes.
func (w *World) HasAddress() bool { return w.network.heir == noHeir && !w.network.routeWithdrawn }

// replyAt returns what a probe of a port at the host's address brings back. own is what the host itself would answer.
func (w *World) replyAt(port int32, own evidence.Answer) memory.Reply {
	n, h := &w.network, &w.Host
	reply := memory.Reply{Port: port, Answer: own, OthersAnswer: true}
	switch {
	case n.heir == heirNode:
		reply.Answer, reply.Owner = evidence.AnswerSpoke, memory.Owner{Heir: "node another"}
	case n.heir == heirNewNode:
		reply.Answer, reply.Owner = evidence.AnswerSpoke, memory.Owner{Stranger: true}
	case n.heir == heirPod:
		reply.Answer, reply.Owner = evidence.AnswerReset, memory.Owner{Heir: "pod shop/another"}
	case n.routeWithdrawn, n.followsHosts && !(h.Powered && h.Kernel):
		reply.Answer, reply.NoRoute = evidence.AnswerUnread, true
	}
	if port == agentPort {
		reply.Answer = min(reply.Answer, evidence.AnswerAccepted) // the probe only opens a connection
	}
	return reply
}

// kubeletReply is replyAt for port 10250, behind the firewall. reached says whether the observer reaches the host.
func (w *World) kubeletReply(reached bool) memory.Reply {
	reply := w.replyAt(kubeletPort, w.Host.port(reached))
	if filtered := w.applyFirewall(reply.Answer); filtered != reply.Answer {
		reply.Answer, reply.NoRoute = filtered, false
	}
	return reply
}

// peerReplies returns what a peer hears at the ports of the host's kubelet and agent.
func (w *World) peerReplies(x *Peer, state evidence.Gossip) []memory.Reply {
	kubelet, agent := w.kubeletReply(!x.Cut), w.replyAt(agentPort, w.Host.agentPort(!x.Cut))
	kubelet.RefusedEverywhere = w.firewall == "rejects"
	agent.MayBeClosed = state == evidence.GossipSuspect || state == evidence.GossipDead
	if w.network.rejectsAgents {
		agent.Answer, agent.NoRoute, agent.RefusedEverywhere = evidence.AnswerReset, false, true
	}
	return []memory.Reply{kubelet, agent}
}

// leaseSeen returns the kubelet's lease as the leader's watch has shown it.
func (w *World) leaseSeen() evidence.Lease {
	h := &w.Host
	return evidence.Lease{Moved: h.renewals > w.Leader.renewalsBefore, At: evidence.Instant(w.Now), Age: w.Now - h.Renewed}
}

// letsProbeIn reports whether a probe can arrive at a pod. One on the host's network has the host's address.
func (w *World) letsProbeIn(p *Pod) bool {
	return !p.ProbesBlocked && (len(p.Addresses) > 0 || w.HasAddress())
}

// heirRefuses reports whether the probes of a pod arrive at the heir of its address, where nothing listens.
func (w *World) heirRefuses(p *Pod) bool { return len(p.Addresses) == 0 && w.network.heir != noHeir }
