// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// ReplyOf converts the outcome of a question to a port of a host. An opened connection shows only that a kernel lives.
func ReplyOf(q wire.Question, outcome wire.Outcome) memory.Reply {
	reply := memory.Reply{Address: q.Address, Port: q.Port, NoRoute: outcome == wire.NoRoute}
	switch {
	case outcome == wire.Answered && q.TLS:
		reply.Answer = evidence.AnswerSpoke
	case outcome == wire.Answered, outcome == wire.Failed:
		reply.Answer = evidence.AnswerAccepted
	case outcome == wire.Refused:
		reply.Answer = evidence.AnswerReset
	case outcome == wire.Unreachable:
		reply.Answer = evidence.AnswerUnreachable
	case outcome == wire.Silent:
		reply.Answer = evidence.AnswerNone
	}
	return reply
}

// askPorts probes a kubelet at all its addresses at once. It waits for all of them, because each has a history of its own.
func (b *Prober) askPorts(ctx context.Context, k Kubelet) memory.Round {
	round := memory.Round{Asked: b.clock.Instant(), HeardBefore: b.Records.port(k.Node)}
	questions := make([]wire.Question, len(k.Addresses))
	for i, address := range k.Addresses {
		questions[i] = wire.Question{Address: address, Port: k.Port, TLS: true}
	}
	for i, answer := range b.askKubelets(ctx, questions) {
		reply := ReplyOf(questions[i], answer.Outcome)
		reply.Owner = b.OwnerOf(k.Node, reply.Address, answer.Certificate, round.Asked)
		reply.OthersAnswer = reply.NoRoute && b.othersAnswer(ctx, k.Node, reply.Address)
		round.Replies = append(round.Replies, reply)
	}
	round.Lease = b.LeaseOf(k.Node)
	return round
}

// askKubelets asks all questions at once, and returns their answers in order.
func (b *Prober) askKubelets(ctx context.Context, questions []wire.Question) []wire.Answer {
	call, done := context.WithTimeout(ctx, portTimeout)
	defer done()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		soon, done := context.WithTimeout(ctx, portConnect)
		defer done()
		return b.Dial(soon, network, address)
	}
	answers := make([]wire.Answer, len(questions))
	var all sync.WaitGroup
	for i, q := range questions {
		all.Go(func() { answers[i], _ = probe.Ask(call, dial, q) }) // the outcome says all that counts
	}
	all.Wait()
	return answers
}

// othersAnswer reports whether this process still reaches another node, after it has found no route to a suspect host. It
// may have lost its own routes otherwise.
func (b *Prober) othersAnswer(ctx context.Context, host, address string) bool {
	return slices.ContainsFunc(b.askKubelets(ctx, b.controls(host, address)), func(a wire.Answer) bool {
		return a.Outcome == wire.Answered || a.Outcome == wire.Failed
	})
}

// ReachesKubeletBeside reports whether the kubelet of another node than this host answers. The manager's own node does not count,
// because no firewall is between them.
func (b *Prober) ReachesKubeletBeside(host string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, p := range b.ports {
		if name != host && name != b.OwnHost && p.heard.Seen.Answer == evidence.AnswerSpoke {
			return true
		}
	}
	return false
}

// maxControls is how many other nodes are asked for that.
const maxControls = 3

// controls returns questions to nodes that have answered lately, in the family of the address. The manager's own node
// answers without any route.
func (b *Prober) controls(host, address string) (questions []wire.Question) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p, known := b.ports[host]; !known || !p.suspect {
		return nil
	}
	sameFamily := func(other string) bool { return strings.Contains(other, ":") == strings.Contains(address, ":") }
	for name, p := range b.ports {
		answers := p.heard.Seen.HasAnswer && !p.heard.Seen.Failing
		i := slices.IndexFunc(p.kubelet.Addresses, sameFamily)
		if answers && i >= 0 && name != host && name != b.OwnHost {
			questions = append(questions, wire.Question{Address: p.kubelet.Addresses[i], Port: p.kubelet.Port, TLS: true})
		}
		if len(questions) == maxControls {
			break
		}
	}
	return questions
}

// mayLackOwnRoute reports whether a pod has no route, and nothing on another node has answered since. The pod's silence then says
// nothing about its host. The caller holds the lock.
func (b *Prober) mayLackOwnRoute(p *podProbes) bool {
	if !p.replied.Failing || !errors.Is(p.worst().err, errNoRoute) {
		return false
	}
	answers := func(host string, heard evidence.ProbeHistory) bool {
		return host != p.target.Host && host != b.OwnHost && !heard.Failing && heard.LastAnswer > p.replied.FailingSince
	}
	for _, other := range b.pods {
		if answers(other.target.Host, other.replied) {
			return false
		}
	}
	for host, port := range b.ports {
		if answers(host, port.heard.Seen.ProbeHistory) {
			return false
		}
	}
	return true
}
