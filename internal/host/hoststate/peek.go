// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// A peek tells whether a live look would find anything new. It takes the objects from the cache, reads the devices and the providers'
// reports as often as a live look does, and repeats the rest of the last live look. Nothing is done on its word.

// Kept is what a peek needs of a live look.
type Kept struct {
	seen    evidence.Snapshot
	gist    plan.Gist
	found   verdict.Result
	devices []power.Device
	// attestations counts those for the host, and profile is the generation of its FencingProfile.
	attestations int
	profile      int64
}

// Keep returns what peeks need of a live look.
func (s *State) Keep() *Kept {
	return &Kept{seen: *s.Seen.Whole(), gist: s.Gist(), found: s.Found, devices: s.devices, attestations: len(s.Seen.Attestations), profile: s.profileGeneration()}
}

// SourceJustFailed reports whether a source that peeks only repeats has failed for less than [plan.RestsAfter]. A rest would
// prolong a passing fault.
func (s *State) SourceJustFailed() bool {
	var failed []string
	if s.Seen.Longhorn.Unread != "" {
		failed = append(failed, evidence.LonghornDriver)
	}
	for _, d := range s.devices {
		if d.Err != nil {
			failed = append(failed, d.Method)
		}
	}
	timers, recent := &s.Journal.Memory().FailedReads, false
	timers.Keep(func(source string) bool { return slices.Contains(failed, source) })
	for _, source := range failed {
		if timers.For(source, s.Seen.At) < plan.RestsAfter {
			recent = true
		}
	}
	return recent
}

func (s *State) profileGeneration() int64 {
	if s.profile == nil {
		return 0
	}
	return s.profile.Generation
}

// Peek returns the host's Node if the incident still only waits, for the same reasons. Otherwise it returns nil. next is the
// longest time until the next peek, or zero.
func (r *Reader) Peek(ctx context.Context, kept *Kept) (unchanged *corev1.Node, next time.Duration) {
	l := r.newLook(kept.seen.Host.Node, fromCache, r.Cache)
	l.kept = kept
	s := l.gatherAll(ctx)
	if !s.Found.Blind() {
		r.memory.Doubt(kept.seen.Host.Node, kept.found, r.Clock.Instant()) // the view may have been bad until just now
	}
	if !s.StillWaits(kept.gist) || s.profileGeneration() != kept.profile || l.countAttestations(ctx) != kept.attestations {
		return nil, 0
	}
	return s.Node, s.RereadIn
}

func (l *look) countAttestations(ctx context.Context) (n int) {
	var list v1alpha1.HostAttestationList
	if err := l.Cache.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return -1
	}
	for i := range list.Items {
		if list.Items[i].Spec.NodeName == l.Seen.Host.Node {
			n++
		}
	}
	return n
}

// repeatKept takes the place of gatherForIncident.
func (l *look) repeatKept(ctx context.Context) {
	seen := &l.Seen
	was := &l.kept.seen
	seen.Asked = was.Asked
	seen.LiveOnly = was.LiveOnly
	l.devices = l.kept.devices
	for i := range seen.Writers {
		w := &seen.Writers[i]
		at := slices.IndexFunc(was.Writers, func(old evidence.Writer) bool { return old.UID == w.UID })
		if at >= 0 {
			w.Prospects = was.Writers[at].Prospects
		}
	}
	if l.Agents.On() {
		seen.AgentLease = l.Leases.AgentLease(seen.Host.Node, was.AgentLease.Read, was.AgentLease.Missing, was.AgentLease.Asked)
	}
	seen.Machine.Gone = evidence.ProviderReport{}
	l.gatherMachine(ctx, seen.Guarded())
	l.gatherTwins(ctx)
	l.gatherPower(ctx)
	l.gatherDetach(ctx)
}
