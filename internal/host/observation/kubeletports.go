// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Kubelet is the address and port of the kubelet on a host.
type Kubelet struct {
	Node string
	// Addresses are all internal addresses of the Node, of both families.
	Addresses []string
	Port      int32
}

// KubeletOf reads the kubelet's addresses and port from the Node.
func KubeletOf(n *corev1.Node) Kubelet {
	k := Kubelet{Node: n.Name, Port: n.Status.DaemonEndpoints.KubeletEndpoint.Port}
	if k.Port == 0 {
		k.Port = DefaultKubeletPort
	}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP {
			k.Addresses = append(k.Addresses, a.Address)
		}
	}
	return k
}

// suspectEvery and portTimeout pace the probes of a suspect host's kubelet port. A kernel that lives accepts a
// connection within portConnect, however busy its processes are. A lost packet is sent again only after 1 s, and no
// probe waits for that. So half a second after a probe began, silence counts as no answer; a proof waits for that.
const (
	DefaultKubeletPort = 10250
	suspectEvery       = 500 * time.Millisecond
	portConnect        = 500 * time.Millisecond
	portTimeout        = time.Second
	// pollEvery is how often the port of a host with a guarded pod is probed, and maxPollsPerSecond how many of those
	// are probed in a second.
	pollEvery         = 10 * time.Second
	maxPollsPerSecond = 100
	// sweepEvery is how often the ports of all other hosts are probed. Their answers matter only for the condition
	// Observable, until a guarded pod runs there.
	sweepEvery = 90 * time.Second
)

// portState is the kubelet port of one host.
type portState struct {
	kubelet Kubelet
	// stop ends the goroutine that polls the port. It is nil while there is none; then sweepPorts probes the port.
	stop      context.CancelFunc
	nextSweep evidence.Instant // when sweepPorts probes it next
	// poke makes the goroutine probe the port at once.
	poke    chan struct{}
	suspect bool
	listed  bool
	latest  evidence.Port
	// blocked is true if the port failed again after its kubelet had reported. Until then the host may just have been
	// down.
	blocked bool
}

// updateKubelets takes the list of all hosts. Suspect hosts and those with a guarded pod are polled; sweepPorts probes
// the others.
func (b *Prober) updateKubelets(all []Kubelet) {
	b.mu.Lock()
	defer b.mu.Unlock()
	listed := map[string]bool{}
	for _, k := range all {
		if len(k.Addresses) > 0 {
			listed[k.Node] = true
			b.portOf(k)
		}
	}
	guarded := map[string]bool{}
	for _, p := range b.pods {
		guarded[p.target.Host] = true
	}
	b.guardedHosts = len(guarded)
	for host, p := range b.ports {
		switch p.listed = listed[host]; {
		case p.suspect || p.listed && guarded[host]:
			b.startPolling(p)
		case p.listed:
			p.stopPolling()
		default:
			p.stopPolling()
			delete(b.ports, host)
		}
	}
}

// portOf returns the port of a kubelet. A kubelet with another address or port gets a new portState. The caller holds
// the lock.
func (b *Prober) portOf(k Kubelet) *portState {
	old, known := b.ports[k.Node]
	if known && reflect.DeepEqual(old.kubelet, k) {
		return old
	}
	p := &portState{kubelet: k, poke: make(chan struct{}, 1)}
	b.ports[k.Node] = p
	if known {
		p.suspect, p.listed = old.suspect, old.listed
		if old.stop != nil {
			old.stopPolling()
			b.startPolling(p)
		}
	}
	return p
}

// startPolling polls the port in the background. The caller holds the lock.
func (b *Prober) startPolling(p *portState) {
	if p.stop != nil || b.ctx == nil {
		return
	}
	var ctx context.Context
	ctx, p.stop = context.WithCancel(b.ctx)
	go b.pollPort(ctx, p)
}

func (p *portState) stopPolling() {
	if p.stop != nil {
		p.stop()
		p.stop = nil
	}
}

// sweepPorts probes the ports that are not polled, each once in sweepEvery, until the context ends.
func (b *Prober) sweepPorts(ctx context.Context) {
	for b.pause(ctx, nil, time.Second) {
		for _, p := range b.portsToSweep() {
			go b.sweepPort(ctx, p)
		}
	}
}

// portsToSweep returns the ports that sweepPorts probes now. The port of a host that is back is due at once.
func (b *Prober) portsToSweep() (ports []*portState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.clock.Instant()
	for _, p := range b.ports {
		due := p.stop == nil && now >= p.nextSweep || !p.suspect && !p.blocked && b.reportedSinceFailure(p)
		if due && len(ports) < maxPollsPerSecond {
			p.nextSweep = now + evidence.Instant(jitter(sweepEvery))
			ports = append(ports, p)
		}
	}
	return ports
}

// sweepPort probes a port, and once more if it does not answer: a packet may have been lost.
func (b *Prober) sweepPort(ctx context.Context, p *portState) {
	for range 2 {
		asked := b.clock.Instant()
		answer := b.askPorts(ctx, p.kubelet)
		if ctx.Err() != nil {
			return
		}
		b.mu.Lock()
		b.observePort(p, answer, asked)
		again := p.latest.Failing
		b.mu.Unlock()
		if !again || !b.pause(ctx, nil, time.Second) {
			return
		}
	}
}

// WatchPort polls the kubelet port of a suspect host every suspectEvery, until UnwatchPort. Without an address in k,
// the addresses that are known already are used.
func (b *Prober) WatchPort(k Kubelet) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx == nil {
		return
	}
	p, known := b.ports[k.Node]
	if len(k.Addresses) > 0 {
		p, known = b.portOf(k), true
	}
	if !known || p.suspect {
		return
	}
	p.suspect = true
	b.startPolling(p)
	select {
	case p.poke <- struct{}{}:
	default:
	}
}

// UnwatchPort ends WatchPort. The history of the port is kept.
func (b *Prober) UnwatchPort(host string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, known := b.ports[host]
	if !known || !p.suspect {
		return
	}
	p.suspect, p.latest.Answer, p.latest.Asked = false, evidence.AnswerUnread, 0
	if !p.listed {
		p.stopPolling()
		delete(b.ports, host)
	} // else the next list of hosts decides whether to poll it
}

func (b *Prober) pollPort(ctx context.Context, p *portState) {
	for {
		asked := b.clock.Instant()
		answer := b.askPorts(ctx, p.kubelet)
		if ctx.Err() != nil {
			return
		}
		b.mu.Lock()
		changed := b.observePort(p, answer, asked)
		next := b.nextPoll(p, b.clock.Instant().Sub(asked))
		b.mu.Unlock()
		if changed {
			b.onChange(p.kubelet.Node)
		}
		if !b.pause(ctx, p.poke, next) {
			return
		}
	}
}

// observePort takes an answer, and reports whether the host is suspect and the answer has changed. The caller holds the
// lock.
func (b *Prober) observePort(p *portState, answer evidence.Answer, asked evidence.Instant) (news bool) {
	if answer != evidence.AnswerUnread {
		p.latest.AddProbe(answer.Rank() > evidence.RankRefused, asked)
		p.blocked = b.reportedSinceFailure(p)
	}
	switch answer {
	case evidence.AnswerReset:
		p.latest.HasRefusal, p.latest.LastRefusal = true, asked
	case evidence.AnswerSpoke:
		p.latest.HasSpoken, p.latest.LastSpoke = true, asked
	}
	if !p.suspect {
		return false
	}
	news = p.latest.Answer != answer
	p.latest.Answer, p.latest.Asked = answer, asked
	return news
}

// nextPoll returns the time until the next probe of the port. A port that did not answer is probed again soon: a packet
// may have been lost. The caller holds the lock.
func (b *Prober) nextPoll(p *portState, took time.Duration) time.Duration {
	switch {
	case p.suspect:
		return suspectEvery - took
	case p.latest.Failing && p.latest.HasAnswer && b.clock.Instant().Sub(p.latest.FailingSince) < pollEvery:
		return time.Second
	default:
		return jitter(max(pollEvery, time.Duration(b.guardedHosts)*time.Second/maxPollsPerSecond))
	}
}

// askPorts probes a kubelet at all its addresses at once, and returns the answer that proves most.
func (b *Prober) askPorts(ctx context.Context, k Kubelet) (best evidence.Answer) {
	call, done := context.WithTimeout(ctx, portTimeout)
	defer done()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		soon, done := context.WithTimeout(ctx, portConnect)
		defer done()
		return b.Dial(soon, network, address)
	}
	answers := make(chan evidence.Answer, len(k.Addresses))
	for _, ip := range k.Addresses {
		go func() { answers <- askPort(call, dial, ip, k.Port) }()
	}
	for range k.Addresses {
		best = max(best, <-answers) // answers are ordered by how much they prove
		if best == evidence.AnswerSpoke {
			break
		}
	}
	return best
}

// KubeletPort returns what is known of a host's kubelet port. Its latest answer is AnswerUnread unless the host is
// suspect.
func (b *Prober) KubeletPort(host string) evidence.Port {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := evidence.Port{}
	if p, ok := b.ports[host]; ok {
		out = p.latest
	}
	out.Recorded = b.Records.port(host)
	return out
}

// UnreachableHosts returns those of the hosts whose kubelet reports to the API, but whose port does not answer this
// process. known counts the hosts for which this can be decided.
func (b *Prober) UnreachableHosts(hosts []string) (unreachable []string, known int) {
	if b.Leases == nil {
		return nil, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, host := range hosts {
		p, asked := b.ports[host]
		if !asked {
			continue
		}
		switch {
		case !p.latest.Failing:
			known++
		case p.blocked && b.reportedSinceFailure(p):
			known++
			unreachable = append(unreachable, host)
		}
	}
	return unreachable, known
}

// reportedSinceFailure reports whether the port fails, and its kubelet has reported to the API since. The caller holds
// the lock.
func (b *Prober) reportedSinceFailure(p *portState) bool {
	if b.Leases == nil || !p.latest.Failing {
		return false
	}
	seen := evidence.Snapshot{Lease: b.Leases.Lease(p.kubelet.Node, true, false)}
	return seen.Lease.Moved && !seen.WasReachable(p.latest.ProbeHistory) && seen.Lease.RenewalSeen() > p.latest.FailingSince
}

// maxNamedHosts is how many hosts a message names.
const maxNamedHosts = 5

// FormatHosts returns "2 of 7 nodes (a, b)", for messages.
func FormatHosts(hosts []string, of int) string {
	names := strings.Join(hosts[:min(len(hosts), maxNamedHosts)], ", ")
	if len(hosts) > maxNamedHosts {
		names += ", …"
	}
	return fmt.Sprintf("%d of %d nodes (%s)", len(hosts), of, names)
}

// UnreachableMessage says which kubelet ports do not answer, how to correct it, and what happens otherwise.
func UnreachableMessage(unreachable []string, known int) string {
	return "port 10250 of " + FormatHosts(unreachable, known) + " does not answer the manager: open it, or enable agents (spec.witness.enabled of the GuardConfig); " +
		"if one of them hangs, it may be held instead of fenced"
}
