// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// Kubelet is the address and port of the kubelet on a host.
type Kubelet struct {
	Node string
	// Addresses are all internal addresses of the Node, of both families, or its external ones if it has no others.
	Addresses []string
	Port      int32
}

// KubeletOf reads the kubelet's addresses and port from the Node.
func KubeletOf(n *corev1.Node) Kubelet {
	k := Kubelet{Node: n.Name, Port: n.Status.DaemonEndpoints.KubeletEndpoint.Port}
	if k.Port == 0 {
		k.Port = DefaultKubeletPort
	}
	k.Addresses = addressesOf(n, corev1.NodeInternalIP)
	if len(k.Addresses) == 0 {
		k.Addresses = addressesOf(n, corev1.NodeExternalIP)
	}
	return k
}

func addressesOf(n *corev1.Node, kind corev1.NodeAddressType) (addresses []string) {
	for _, a := range n.Status.Addresses {
		if a.Type == kind {
			addresses = append(addresses, a.Address)
		}
	}
	return addresses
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
	heard   memory.Ports
	// watched is true if the host was suspect when its port last answered or failed to.
	watched      bool
	certificates certificates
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
	b.listers = make(map[string][]string, len(all))
	for _, k := range all {
		if len(k.Addresses) > 0 {
			listed[k.Node] = true
			b.portOf(k)
		}
		for _, address := range k.Addresses {
			b.listers[address] = append(b.listers[address], k.Node)
		}
	}
	guarded := b.hostsOfPods()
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

// GuardedHosts returns the hosts that have a guarded pod.
func (b *Prober) GuardedHosts() map[string]bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hostsOfPods()
}

func (b *Prober) hostsOfPods() map[string]bool {
	guarded := map[string]bool{}
	for _, p := range b.pods {
		guarded[p.target.Host] = true
	}
	return guarded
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
		round := b.askPorts(ctx, p.kubelet)
		if ctx.Err() != nil {
			return
		}
		b.mu.Lock()
		b.observePort(p, round)
		again := p.heard.Seen.Failing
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
	p.suspect, p.watched = false, false
	if !p.listed {
		p.stopPolling()
		delete(b.ports, host)
	} // else the next list of hosts decides whether to poll it
}

func (b *Prober) pollPort(ctx context.Context, p *portState) {
	for {
		round := b.askPorts(ctx, p.kubelet)
		if ctx.Err() != nil {
			return
		}
		b.mu.Lock()
		changed := b.observePort(p, round)
		next := b.nextPoll(p, b.clock.Instant().Sub(round.Asked))
		b.mu.Unlock()
		if changed {
			b.onChange(p.kubelet.Node)
		}
		if !b.pause(ctx, p.poke, next) {
			return
		}
	}
}

// observePort takes a round of probes, and reports whether the host is suspect and its answer has changed. The caller holds
// the lock.
func (b *Prober) observePort(p *portState, round memory.Round) (news bool) {
	before := p.latest().Answer
	p.heard.Observe(round)
	p.blocked = b.reportedSinceFailure(p)
	p.watched = p.suspect
	return p.latest().Answer != before
}

// latest returns the history of the port, with its last answer only if the host is suspect.
func (p *portState) latest() evidence.Port {
	seen := p.heard.Seen
	if !p.watched {
		seen.Answer, seen.Heir, seen.Asked = evidence.AnswerUnread, "", 0
	}
	return seen
}

// nextPoll returns the time until the next probe of the port. A port that did not answer is probed again soon: a packet
// may have been lost. The caller holds the lock.
func (b *Prober) nextPoll(p *portState, took time.Duration) time.Duration {
	forAll := time.Duration(b.guardedHosts) * time.Second / maxPollsPerSecond
	switch seen := &p.heard.Seen; {
	case p.suspect:
		return suspectEvery - took
	case seen.Failing && seen.HasAnswer && b.clock.Instant().Sub(seen.FailingSince) < pollEvery:
		return time.Second
	case seen.StaysClosed && seen.HasAnswer: // two probes might both meet a crashing kubelet alive
		return jitter(max(time.Second, forAll))
	default:
		return jitter(max(pollEvery, forAll))
	}
}

// KubeletPort returns what is known of a host's kubelet port. Its latest answer is AnswerUnread unless the host is
// suspect.
func (b *Prober) KubeletPort(host string) evidence.Port {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := evidence.Port{}
	if p, ok := b.ports[host]; ok {
		out = p.latest()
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
		case p.heard.Seen.HasAnswer && p.heard.Seen.StaysClosed: // its moments of life would make the answer flicker
			known++
			unreachable = append(unreachable, host)
		case p.heard.Seen.HasAnswer && !p.heard.Seen.Failing:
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
	history := p.heard.Seen.ProbeHistory
	if !history.Failing {
		return false
	}
	seen := evidence.Snapshot{Lease: b.LeaseOf(p.kubelet.Node)}
	return seen.Lease.Moved && !seen.WasReachable(history) && seen.Lease.RenewalSeen() > history.FailingSince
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

// CrashingKubelet names the first of these hosts whose kubelet probably crashes at its start, with what to do. It is empty if there
// is none.
func (b *Prober) CrashingKubelet(hosts ...string) string {
	for _, host := range hosts {
		if seen := (evidence.Snapshot{Port: b.KubeletPort(host), Lease: b.LeaseOf(host)}); seen.KubeletMayCrash() {
			return "the kubelet of " + host + " " + evidence.CrashesAtStart
		}
	}
	return ""
}

// UnreachableMessage says which kubelet ports do not answer, how to correct it, and what happens otherwise.
func (b *Prober) UnreachableMessage(unreachable []string, known int) string {
	words := "port 10250 of " + FormatHosts(unreachable, known) + " does not answer the manager: open it, or enable agents (spec.witness.enabled of the GuardConfig); " +
		"if one of them hangs, it may be held instead of fenced, and one without a kubelet is switched off if the probes of its pods stop getting through"
	if crashes := b.CrashingKubelet(unreachable[:min(len(unreachable), maxNamedHosts)]...); crashes != "" {
		return crashes + ". If it runs, " + words
	}
	return words
}
