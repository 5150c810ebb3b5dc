// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// This file says what the answers at the host's own addresses mean. Package memory judges whose answers they are.

// Answer is how a TCP port of the host answered. The values are ordered by how much they show.
type Answer uint8

const (
	// AnswerUnread: not asked, or the request did not leave the observer.
	AnswerUnread Answer = iota
	// AnswerRejected: the connection was refused, as it was while the host was healthy. A firewall does that.
	AnswerRejected
	// AnswerNone: no packet came back in time.
	AnswerNone
	// AnswerUnreachable: a router or the neighbour table reported that the host cannot be reached.
	AnswerUnreachable
	// AnswerInherited: another node, or a pod on another node, has the address now.
	AnswerInherited
	// AnswerReset: the connection was refused.
	AnswerReset
	// AnswerStranger: a process has just begun to answer with a certificate that no node is known to have. It may be the
	// kubelet of a new node that has not registered yet. So it prevents a proof, and refutes none.
	AnswerStranger
	// AnswerAccepted: the kernel accepted the connection, but no process answered.
	AnswerAccepted
	// AnswerSpoke: a process answered with TLS.
	AnswerSpoke
)

// String returns the text used in status.
func (a Answer) String() string {
	return [...]string{"unread", "always rejected", "no answer", "unreachable", "the address is another's now", "reset",
		"an unknown certificate", "accepted", "spoke"}[a]
}

// Rank returns the rank of the answer as a sign of life.
func (a Answer) Rank() Rank {
	switch a {
	case AnswerReset, AnswerStranger:
		return RankRefused
	case AnswerAccepted:
		return RankKernel
	case AnswerSpoke:
		return RankUserspace
	default:
		return RankNone
	}
}

// Silent reports whether a request was sent and the host did not answer it.
func (a Answer) Silent() bool { return a != AnswerUnread && a.Rank() == RankNone }

// Port is the kubelet's port 10250, probed by the observer. Answer and Heir are set only while the host is suspected. The
// fields after Asked cover all probes.
type Port struct {
	Answer Answer
	// Heir names the node or pod that has taken over an address of the host. Answer may be that of another address.
	Heir string
	// Asked is when the request was sent. The answer cannot be older.
	Asked Instant
	// ProbeHistory counts an accepted connection as an answer, and a refusal as none.
	ProbeHistory
	// HasRefusal is true when any probe was refused. LastRefusal is when the latest refused probe was sent.
	HasRefusal  bool
	LastRefusal Instant
	// HasSpoken is true when a process has answered on the port. LastSpoke is when the latest probe that a process
	// answered was sent.
	HasSpoken bool
	LastSpoke Instant
	// StaysClosed is true if the port was still refused after the kubelet had renewed its Lease, and is refused most of the time since.
	StaysClosed bool
}

// Silent reports whether the port was probed and did not answer.
func (p Port) Silent() bool { return p.Answer.Silent() }

// KubeletMayCrash reports whether the kubelet's port has answered before and stays closed, while its Lease still moves. A kubelet
// that crashes at its start renews the Lease each time. No decision depends on this.
func (s *Snapshot) KubeletMayCrash() bool {
	hasAnswered := s.Port.HasAnswer || s.Port.Recorded
	return hasAnswered && s.Port.StaysClosed && s.Lease.Age < time.Minute
}

// CrashesAtStart follows "the kubelet" in such a case.
const CrashesAtStart = "probably crashes at its start, because its Lease moves while its port is refused: read the kubelet's log"

// rankOf is the rank of a port's answer after discountRefusal. No firewall shows a certificate.
func (s *Snapshot) rankOf(a Answer) Rank {
	if a != AnswerReset {
		return a.Rank()
	}
	return s.discountRefusal(RankRefused)
}

// Heir names the node or pod that has taken over an address of the host, as this observer or a peer has found. It is empty
// if there is none.
func (s *Snapshot) Heir() string {
	if s.Port.Heir != "" {
		return s.Port.Heir
	}
	for i := range s.AgentReports.Peers {
		if v := &s.AgentReports.Peers[i]; v.Heir != "" && s.isCurrent(v, v.PortAsked) {
			return v.Heir
		}
	}
	return ""
}

// refusedByHeir reports whether a refusal of an application's probe may come from the heir of the host's address.
func (s *Snapshot) refusedByHeir(a App) bool { return a.HostNetwork && s.Heir() != "" }

// silenceFollowsAddress reports whether the loss of an address explains all that is silent. An address can leave a living
// node too, and takes the answers of the kubelet, the agent and the pods on the host's network with it.
func (s *Snapshot) silenceFollowsAddress() bool {
	if s.Heir() == "" {
		return false
	}
	atAnotherAddress := s.Port.Heir != "" && s.Port.Answer != AnswerInherited && s.PortSilent()
	atPod := slices.ContainsFunc(s.Apps, func(a App) bool { return !a.HostNetwork && s.appSilent(a) })
	return !atAnotherAddress && !atPod
}

// saidToBeDown reports whether a device, the provider, a person or the watchdog says that the host is down, and no device
// reads On. Whether that is a proof is for package verdict to say.
func (s *Snapshot) saidToBeDown() bool {
	if slices.ContainsFunc(s.Power, Power.SaysOn) {
		return false
	}
	readsOff := slices.ContainsFunc(s.Power, func(p Power) bool { return p.Covers("") && p.State.OffOrGone() && p.Identity == IdentityMatches })
	attested := slices.ContainsFunc(s.Attestations, func(a Attestation) bool { return a.Valid && a.BootID == s.Host.BootID })
	resetAfter := s.AgentLease.ResetCertainAfter()
	wasReset := resetAfter > 0 && s.AgentLease.UnchangedFor() >= resetAfter
	stated := attested || wasReset || s.Machine.Gone.By != ""
	return readsOff || stated
}
