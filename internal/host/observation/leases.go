// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Leases gives the Leases and Nodes of the API to the engine's memory, with the instants of this process.
type Leases struct {
	memory.Leases
	clock *monotonic.Clock
}

// NewLeases returns an empty memory.
func NewLeases(c *monotonic.Clock) *Leases { return &Leases{clock: c} }

// ObserveLease takes a kubelet's lease whose read was sent at the given instant.
func (l *Leases) ObserveLease(lease *coordinationv1.Lease, asked evidence.Instant, live bool) {
	if lease.Spec.RenewTime != nil {
		l.ObserveRenewal(lease.Name, lease.Spec.RenewTime.Time, durationOf(lease), memory.Read{Asked: asked, Live: live})
	}
}

func durationOf(lease *coordinationv1.Lease) time.Duration {
	return time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
}

// ObserveAgentLease takes the Lease of a host's own agent, as ObserveLease takes that of its kubelet. A Lease without a
// renew time or a holder is ignored; if it was read live, the values known before are dropped too.
func (l *Leases) ObserveAgentLease(lease *coordinationv1.Lease, asked evidence.Instant, live bool) {
	if lease.Spec.RenewTime == nil || lease.Spec.HolderIdentity == nil {
		if live {
			l.ForgetAgent(lease.Name)
		}
		return
	}
	shutdown := wire.ParseShutdown(lease.Annotations[wire.AnnotationShutdown])
	l.ObserveAgent(lease.Name, memory.AgentWrite{
		Version: lease.ResourceVersion, Interval: durationOf(lease),
		Entry: memory.AgentEntry{
			Renewed: lease.Spec.RenewTime.Time, BootID: ValidBootID(*lease.Spec.HolderIdentity),
			Heartbeat: lease.Annotations[wire.AnnotationPulse] == "true", ResetWithin: selfFenceTimeout(lease.Annotations),
		},
		Shutdown: memory.ShutdownNotice{Announced: shutdown.Announced, CalledOff: shutdown.CalledOff, Asleep: shutdown.Asleep, BootID: shutdown.BootID, At: shutdown.At},
	}, memory.Read{Asked: asked, Live: live}, l.clock.Instant())
}

// ObserveNode takes a Node whose read was sent at the given instant.
func (l *Leases) ObserveNode(node *corev1.Node, asked evidence.Instant, live bool) {
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady {
			status := memory.Status{BootID: BootID(node), Heartbeat: c.LastHeartbeatTime.Time, Unknown: c.Status == corev1.ConditionUnknown}
			l.ObserveStatus(node.Name, status, memory.Read{Asked: asked, Live: live})
		}
	}
}

// ObserveBoot takes a Node from a watch, and notes if its host has rebooted.
func (l *Leases) ObserveBoot(node *corev1.Node) {
	l.ObserveBootID(node.Name, BootID(node), l.clock.Instant())
}

// Watched takes a Lease or a Node when a watch delivers it. Ages then count from the write, not from the next reconcile.
func (l *Leases) Watched(object any) {
	switch o := object.(type) {
	case *corev1.Node:
		l.ObserveNode(o, l.clock.Instant(), false)
		l.ObserveBoot(o)
	case *coordinationv1.Lease:
		switch o.Namespace {
		case corev1.NamespaceNodeLease:
			l.ObserveLease(o, l.clock.Instant(), false)
		case wire.Namespace:
			l.ObserveAgentLease(o, l.clock.Instant(), false)
		}
	}
}

// Lease returns what is known of the host's lease. read says whether the latest live read was answered.
func (l *Leases) Lease(host string, read, missing bool) evidence.Lease {
	out := l.LeaseAt(host, l.clock.Instant())
	out.Read, out.Missing = read, missing
	return out
}

// AgentLease returns what is known of the Lease of a host's own agent. read says whether the live read that was sent at
// the instant asked was answered.
func (l *Leases) AgentLease(host string, read, missing bool, asked evidence.Instant) evidence.AgentLease {
	out := l.AgentLeaseAt(host, l.clock.Instant())
	out.Read, out.Missing, out.Asked = read, missing, asked
	return out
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

// ValidBootID returns the given boot ID, or an empty string if it is too long to be one.
func ValidBootID(said string) string {
	if len(said) > foreign.MaxID {
		return ""
	}
	return said
}
