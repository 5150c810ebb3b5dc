// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// peer is an agent that is or was polled, with its answers. Agents.mu guards its fields.
type peer struct {
	host Host
	port int32
	// stop ends the polling; nil while the agent is not polled.
	stop context.CancelFunc
	poke chan struct{}
	// agent is the client that polls it.
	agent Agent

	// answeredOnce is true after the first answer. answered is true if the last request for a view was answered.
	// lastAnswer is when the latest answer arrived.
	answeredOnce, answered bool
	lastAnswer             evidence.Instant
	// lastView is when the latest view arrived whose gossip states were taken. lastTry is when the latest request for a
	// view was sent, of those that have ended.
	lastView, lastTry evidence.Instant
	// lastAwaited is when the latest awaited view arrived.
	lastAwaited evidence.Instant
	// failingSince is since when it has not answered, while fails is true.
	failingSince evidence.Instant
	fails        bool
	views        map[string]*hostView
	// backlog is evidence.PeerView.Backlog.
	backlog time.Duration
}

// hostView is what one peer has reported about one host.
type hostView struct {
	evidence.PeerView
	report evidence.Report
	// ports is what the peer has heard at the address of the host, also while that was healthy.
	ports   memory.Ports
	address string
}

const (
	// skipAfter is after how long without an answer an agent is replaced by another, and skipFor is for how long.
	skipAfter = 20 * time.Second
	skipFor   = 2 * time.Minute
	// maxAge replaces every greater age, so that sums with it do not overflow.
	maxAge = 24 * time.Hour
	// maxTransit is how much later than its ping a gossip answer may have arrived. An agent counts the age from the
	// ping, and gossip ignores later answers.
	maxTransit = 500 * time.Millisecond
)

func byName(a, b Host) int { return strings.Compare(a.Node, b.Node) }

func address(h Host, port int32) string { return net.JoinHostPort(h.Address, strconv.Itoa(int(port))) }

// listensAt reports whether the agent is polled at that address and port.
func (v *peer) listensAt(h Host, port int32) bool {
	return v.host.Address == h.Address && v.port == port
}

// wake makes the poller probe at once.
func (v *peer) wake() {
	select {
	case v.poke <- struct{}{}:
	default: // it is not polled, or will be woken already
	}
}

// skipped reports whether the agent has failed for so long that another one is asked instead.
func (v *peer) skipped(now evidence.Instant) bool {
	silent := now.Sub(v.failingSince)
	return v.fails && silent > skipAfter && silent < skipAfter+skipFor
}

// peerView returns the peer's view of a host.
func (v *peer) peerView(s *hostView) evidence.PeerView {
	out := evidence.PeerView{}
	if s != nil {
		out = s.PeerView
		out.Apps = slices.Clone(s.Apps)
	}
	out.Node, out.Zone, out.Answered, out.At, out.Backlog = v.host.Node, v.host.Zone, v.answered, v.lastView, v.backlog
	return out
}

func (v *peer) viewOf(host string) *hostView {
	s := v.views[host]
	if s == nil {
		s = &hostView{}
		v.views[host] = s
	}
	return s
}

// age converts an age from a view. The client rejects views with a negative age.
func age(ms int64) time.Duration {
	if ms > int64(maxAge/time.Millisecond) {
		return maxAge
	}
	return time.Duration(ms) * time.Millisecond
}

// signOfAge returns the sign of life for an age from a view that was requested and arrived at the given instants.
func signOfAge(ms int64, asked, arrived evidence.Instant) evidence.LifeSign {
	return evidence.LifeSign{Heard: true, NotBefore: asked - evidence.Instant(age(ms)), NotAfter: min(arrived, arrived-evidence.Instant(age(ms)-maxTransit))}
}

// newer reports whether a sign is the first one, or has a later lower bound than the known one.
func newer(known, sign evidence.LifeSign) bool {
	return !known.Heard || sign.NotBefore > known.NotBefore
}

// latestSign returns the bounds for the later of two signs: the later of their lower bounds, and the later of their
// upper bounds. The view that was requested first may contain the later sign, because it may have been awaited. A sign
// is never lost to later silence.
func latestSign(a, b evidence.LifeSign) evidence.LifeSign {
	switch {
	case !a.Heard:
		return b
	case !b.Heard:
		return a
	default:
		return evidence.LifeSign{Heard: true, NotBefore: max(a.NotBefore, b.NotBefore), NotAfter: max(a.NotAfter, b.NotAfter)}
	}
}

// observeAgent takes an answer of the host's agent in the given boot.
func (s *hostView) observeAgent(sign evidence.LifeSign, boot string) {
	switch {
	case s.AgentBoot == boot:
		s.Agent = latestSign(s.Agent, sign)
	case newer(s.Agent, sign):
		s.Agent, s.AgentBoot = sign, boot
	}
}

var gossipStates = map[wire.State]evidence.Gossip{wire.StateAlive: evidence.GossipAlive, wire.StateSuspect: evidence.GossipSuspect, wire.StateDead: evidence.GossipDead}

var pulses = map[wire.Health]evidence.Health{wire.Alive: evidence.HealthAlive, wire.Dead: evidence.HealthDead}

// checkDuplicates returns an error if the view contains a host more than once. Such a view is rejected.
func checkDuplicates(view wire.View) error {
	known := make(map[string]bool, len(view.Hosts))
	for _, h := range view.Hosts {
		if known[h.Node] {
			return fmt.Errorf("the view names host %q more than once", foreign.Text(h.Node))
		}
		known[h.Node] = true
	}
	return nil
}

// update takes a view that was requested and arrived at the given instants, and returns the hosts that have changed.
// Hosts that are not wanted are ignored.
func (v *peer) update(view wire.View, asked, arrived evidence.Instant, wanted func(host string) bool) (news []string) {
	before := make(map[string]evidence.Gossip, len(v.views))
	for host, s := range v.views {
		before[host] = s.State
		s.State, s.StateFor = evidence.GossipUnread, 0
	}
	for _, h := range view.Hosts {
		if !wanted(h.Node) {
			continue
		}
		s := v.viewOf(h.Node)
		s.State, s.StateFor = gossipStates[h.State], age(h.StateAge)
		if v.updateReport(s, h, asked, arrived) || s.stateChanged(before[h.Node]) {
			news = append(news, h.Node)
		}
	}
	for host, was := range before {
		if s := v.views[host]; was != evidence.GossipUnread && s.State == evidence.GossipUnread {
			news = append(news, host)
		}
	}
	return news
}

// stateChanged reports whether the host must be checked because of its new state. A host that is first seen alive need
// not.
func (s *hostView) stateChanged(before evidence.Gossip) bool {
	return s.State != before && (before != evidence.GossipUnread || s.State != evidence.GossipAlive)
}

// updateReport takes the age of the last answer of the host's agent, and the report of that agent about its host. It
// returns true if the report shows another boot, or another state of any component.
func (v *peer) updateReport(s *hostView, h wire.Host, asked, arrived evidence.Instant) bool {
	if h.HeardAge == nil {
		return false
	}
	sign := signOfAge(*h.HeardAge, asked, arrived)
	if h.Node != v.host.Node {
		s.observeAgent(sign, observation.ValidBootID(h.BootID))
	}
	if !newer(s.report.LifeSign, sign) {
		if s.report.BootID == observation.ValidBootID(h.BootID) {
			s.report.LifeSign = latestSign(s.report.LifeSign, sign)
		}
		return false
	}
	if s.report.BootID == observation.ValidBootID(h.BootID) {
		sign = latestSign(s.report.LifeSign, sign)
	}
	was := s.report
	s.report = evidence.Report{LifeSign: sign, BootID: observation.ValidBootID(h.BootID), Kubelet: pulses[h.Kubelet], Runtime: pulses[h.Runtime], API: pulses[h.API],
		Storage: pulses[h.Storage], Memory: pulses[h.Memory], IO: pulses[h.IO], Logind: pulses[h.Shutdowns], RestartsRuntime: h.RestartsRuntime}
	now := s.report
	was.LifeSign, now.LifeSign = evidence.LifeSign{}, evidence.LifeSign{}
	return was != now && was.BootID != ""
}
