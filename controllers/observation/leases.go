// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Leases remembers when each kubelet's lease, and the status of each Node, was seen to change. It never compares a
// stored time with a clock.
type Leases struct {
	clock *Clock

	mu       sync.Mutex
	lease    map[string]*trackedValue
	status   map[string]*trackedValue
	duration map[string]time.Duration
	agent    map[string]*agentLease
	boots    bootHistory
}

// agentLease is the Lease that the agent of a host writes. The embedded AgentLease holds only the fields that depend on
// the writes; the method AgentLease adds the others.
type agentLease struct {
	trackedValue
	// written changes with every write of the Lease, also with one that repeats the same values.
	written trackedValue
	evidence.AgentLease
	// shutdown is the host's shutdown as the newest write states it.
	shutdown wire.Shutdown
	// version is the resource version of the Lease when it was last read. Every write, by any client, restarts the
	// count of how long the Lease has been unchanged.
	version string
}

// trackedValue is a value and the times at which it was seen to change.
type trackedValue struct {
	value     string
	firstSeen evidence.Instant // when the present value was first seen
	seen      evidence.Instant // last live read, whether the value had changed or not
	hasSeen   bool
	moved     bool
	notBefore evidence.Instant
}

// observe takes a value that was read at the given instant. Only a live read is a lower bound for the time of the next
// change: a cache may lag by any time.
func (m *trackedValue) observe(value string, at evidence.Instant, live bool) {
	if m.value == "" {
		m.value, m.firstSeen = value, at
	} else if value != m.value {
		m.value, m.firstSeen, m.moved = value, at, true
		m.notBefore = 0
		if m.hasSeen {
			m.notBefore = m.seen
		}
	}
	if live {
		m.seen, m.hasSeen = at, true
	}
}

// stale reports whether a read is older than what is known: an older value from a lagging cache, or a live read that
// was sent before another one that has already been answered.
func (m *trackedValue) stale(value string, at evidence.Instant, live bool) bool {
	if live {
		return m.hasSeen && at < m.seen
	}
	return value < m.value
}

// NewLeases returns an empty memory.
func NewLeases(c *Clock) *Leases {
	return &Leases{clock: c, lease: map[string]*trackedValue{}, status: map[string]*trackedValue{}, duration: map[string]time.Duration{}, agent: map[string]*agentLease{}}
}

// renewFormat writes times so that they sort as text.
const renewFormat = "2006-01-02T15:04:05.000000000Z"

// ObserveLease takes a lease whose read was sent at the given instant. A value older than the last one (from a lagging
// cache) is ignored.
func (l *Leases) ObserveLease(lease *coordinationv1.Lease, asked evidence.Instant, live bool) {
	if lease.Spec.RenewTime == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	m := entry(l.lease, lease.Name)
	value := lease.Spec.RenewTime.UTC().Format(renewFormat)
	if m.stale(value, asked, live) {
		return
	}
	if m.value != "" && m.value != value {
		l.boots.renewed(lease.Name, m.firstSeen, asked)
	}
	m.observe(value, asked, live)
	if s := lease.Spec.LeaseDurationSeconds; s != nil {
		l.duration[lease.Name] = time.Duration(*s) * time.Second
	}
}

// ObserveAgentLease takes the Lease of a host's own agent, as ObserveLease takes that of its kubelet. A Lease without a
// renew time or a holder is ignored; if it was read live, the values known before are dropped too.
func (l *Leases) ObserveAgentLease(lease *coordinationv1.Lease, asked evidence.Instant, live bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if lease.Spec.RenewTime == nil || lease.Spec.HolderIdentity == nil {
		if live {
			delete(l.agent, lease.Name) // the values known before are no longer in the Lease
		}
		return
	}
	w, ok := l.agent[lease.Name]
	if !ok {
		w = &agentLease{}
		l.agent[lease.Name] = w
	}
	if version := fmt.Sprintf("%020s", lease.ResourceVersion); !w.written.stale(version, asked, live) {
		w.written.observe(version, asked, live)
		w.shutdown = wire.ParseShutdown(lease.Annotations[wire.AnnotationShutdown])
	}
	said := ValidBootID(*lease.Spec.HolderIdentity)
	value := strings.Join([]string{lease.Spec.RenewTime.UTC().Format(renewFormat), said, lease.Annotations[wire.AnnotationSelfFence], lease.Annotations[wire.AnnotationPulse]}, "|")
	if w.stale(value, asked, live) {
		return
	}
	if value != w.value || lease.ResourceVersion != w.version {
		// If the last live read came so long after the last write that the watchdog must have reset the host, a later
		// write by the same boot shows that the watchdog failed.
		due := w.ResetCertainAfter()
		late := due > 0 && w.hasSeen && w.seen.Sub(w.NotAfter) >= due
		w.WatchdogFailed, w.NotAfter = w.BootID == said && (w.WatchdogFailed || late), l.clock.Instant()
		w.version = lease.ResourceVersion
	}
	w.observe(value, asked, live)
	w.BootID, w.Interval = said, 0
	if s := lease.Spec.LeaseDurationSeconds; s != nil {
		w.Interval = time.Duration(*s) * time.Second
	}
	w.Heartbeat, w.ResetWithin = lease.Annotations[wire.AnnotationPulse] == "true", selfFenceTimeout(lease.Annotations)
}

// selfFenceTimeout returns the time after which the watchdog has reset the host, as the agent states it. It returns 0
// for a value that is no whole number of seconds, or greater than any agent uses. An agent that does not state how many
// late feeds it counted announces the span and twice the watchdog's timeout, but its host may live for six timeouts.
// Three times the announced value covers that.
func selfFenceTimeout(said map[string]string) time.Duration {
	n, err := strconv.ParseUint(said[wire.AnnotationSelfFence], 10, 16)
	if err != nil || n > wire.MaxSelfFenceSeconds {
		return 0
	}
	if said[wire.AnnotationSelfFenceFeeds] == "" {
		n *= 3
	}
	return time.Duration(n) * time.Second
}

// AgentLease returns what is known of the Lease of a host's own agent. read says whether the live read that was sent at
// the instant asked was answered.
func (l *Leases) AgentLease(host string, read, missing bool, asked evidence.Instant) evidence.AgentLease {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Instant()
	out := evidence.AgentLease{Read: read, Missing: missing, At: now, Asked: asked}
	if w, ok := l.agent[host]; ok {
		out = w.AgentLease
		out.Read, out.Missing, out.At, out.Asked = read, missing, now, asked
		out.Age, out.Moved, out.NotBefore = now.Sub(w.firstSeen), w.moved, w.notBefore
		out.ShuttingDown, out.ShutdownCanceled = l.shuttingDown(host, w), w.shutdown.CalledOff && w.shutdown.BootID == w.BootID
	}
	return out
}

// shutdownGrace is how long after its announcement a host that shuts down may still work as before: systemd gives a
// unit 90 s to stop.
const shutdownGrace = 2 * time.Minute

// shuttingDown reports whether the agent announced the shutdown of its boot and the host may really be shutting down.
// If the kubelet renewed its lease more than shutdownGrace after the announcement, the host did not shut down, and no
// agent was left to say so. Both times are by the host's own clock. The caller holds l.mu.
func (l *Leases) shuttingDown(host string, w *agentLease) bool {
	s := w.shutdown
	return s.Announced && s.BootID == w.BootID && !l.renewedAt(host).After(s.At.Add(shutdownGrace))
}

// Forget drops all that is known of a host that has been removed.
func (l *Leases) Forget(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.lease, host)
	delete(l.status, host)
	delete(l.duration, host)
	delete(l.agent, host)
	delete(l.boots.hosts, host)
}

// ObserveNode takes a Node whose read was sent at the given instant.
func (l *Leases) ObserveNode(node *corev1.Node, asked evidence.Instant, live bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range node.Status.Conditions {
		if c.Type != corev1.NodeReady {
			continue
		}
		// The boot ID is part of the value: the status of another boot is tracked separately.
		value := node.Status.NodeInfo.BootID + "|" + c.LastHeartbeatTime.UTC().Format(time.RFC3339)
		if c.Status == corev1.ConditionUnknown {
			// The node lifecycle controller sets Unknown and keeps the kubelet's heartbeat time. Read live, this shows
			// that the kubelet has posted nothing new.
			if m, ok := l.status[node.Name]; ok && live && m.value == value && asked >= m.seen {
				m.seen, m.hasSeen = asked, true
			}
			continue
		}
		m := entry(l.status, node.Name)
		if m.value != "" && !strings.HasPrefix(m.value, node.Status.NodeInfo.BootID+"|") {
			if !live && m.hasSeen {
				continue // the boot that was read live is kept until a live read shows another
			}
			delete(l.status, node.Name)
			m = entry(l.status, node.Name)
		}
		if !m.stale(value, asked, live) {
			m.observe(value, asked, live)
		}
	}
}

func entry(of map[string]*trackedValue, name string) *trackedValue {
	m, ok := of[name]
	if !ok {
		m = &trackedValue{}
		of[name] = m
	}
	return m
}

// Lease returns what is known of the host's lease. read says whether the latest live read was answered.
func (l *Leases) Lease(host string, read, missing bool) evidence.Lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := l.knownLease(host, l.clock.Instant())
	out.Read, out.Missing = read, missing
	return out
}

// ReadLive reads the host's lease from the API server, and returns what is then known of it. One that is missing is not
// renewed.
func (l *Leases) ReadLive(ctx context.Context, api client.Reader, host string) (evidence.Lease, error) {
	var lease coordinationv1.Lease
	asked := l.clock.Instant()
	err := api.Get(ctx, client.ObjectKey{Namespace: corev1.NamespaceNodeLease, Name: host}, &lease)
	if err == nil {
		l.ObserveLease(&lease, asked, true)
	}
	return l.Lease(host, true, apierrors.IsNotFound(err)), client.IgnoreNotFound(err)
}

// knownLease returns what is known of the host's lease, as if it had just been read. The caller holds l.mu.
func (l *Leases) knownLease(host string, now evidence.Instant) evidence.Lease {
	out := evidence.Lease{Read: true, At: now, Duration: l.duration[host]}
	if m, ok := l.lease[host]; ok {
		out.Age = now.Sub(m.firstSeen)
		out.Moved, out.NotBefore = m.moved, m.notBefore
	}
	if out.Duration == 0 {
		out.Duration = 40 * time.Second // the kubelet's default, nodeLeaseDurationSeconds
	}
	return out
}

// RenewedAt returns when the host's kubelet last renewed its lease, by the kubelet's own clock, or zero if no renewal
// is known.
func (l *Leases) RenewedAt(host string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renewedAt(host)
}

// renewedAt is RenewedAt for a caller that holds l.mu.
func (l *Leases) renewedAt(host string) time.Time {
	m, ok := l.lease[host]
	if !ok {
		return time.Time{}
	}
	t, err := time.Parse(renewFormat, m.value)
	if err != nil {
		return time.Time{}
	}
	return t
}

// LastStatus reports whether the kubelet was seen to post a status, and an instant at which it had not yet posted the
// latest.
func (l *Leases) LastStatus(host string) (bool, evidence.Instant) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m, ok := l.status[host]; ok && m.moved {
		return true, m.notBefore
	}
	return false, 0
}

// APIContact remembers when the API server last answered a live read of this process.
type APIContact struct {
	clock *Clock

	mu   sync.Mutex
	last evidence.Instant
}

// NewAPIContact returns an APIContact that starts as if the API server had just answered.
func NewAPIContact(c *Clock) *APIContact { return &APIContact{clock: c, last: c.Instant()} }

// Answered records an answer.
func (a *APIContact) Answered() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last = a.clock.Instant()
}

// SilentFor returns for how long the API server has not answered.
func (a *APIContact) SilentFor() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.clock.Instant().Sub(a.last)
}

// maxBootIDBytes is an upper limit: a boot ID is shorter.
const maxBootIDBytes = 64

// ValidBootID returns the given boot ID, or an empty string if it is too long to be one.
func ValidBootID(said string) string {
	if len(said) > maxBootIDBytes {
		return ""
	}
	return said
}
