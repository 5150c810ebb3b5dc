// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// healthyUntil is a cluster in which nobody inherits an address, and every kubelet has last reported at that instant.
type healthyUntil evidence.Instant

func (healthyUntil) OwnerOf(string, string, string, evidence.Instant) memory.Owner {
	return memory.Owner{}
}
func (healthyUntil) GuardedHosts() map[string]bool { return nil }

func (h healthyUntil) LeaseOf(string) evidence.Lease {
	return evidence.Lease{Moved: true, At: evidence.Instant(h)}
}

const lastReport = evidence.Instant(time.Minute)

// hear gives the peer the outcomes at the ports of a host's kubelet and agent. Before lastReport they are those of a survey.
func hear(v *peer, host string, at evidence.Instant, kubelet, agent wire.Outcome) evidence.Answer {
	tasks := portTasks(Host{Node: host, Address: "192.0.2.1"}, wire.Port)
	for i := range tasks {
		tasks[i].routine = at < lastReport
	}
	v.updateProbes(healthyUntil(lastReport), tasks, []wire.Answer{{Outcome: kubelet}, {Outcome: agent}}, evidence.LifeSign{Heard: true, NotBefore: at, NotAfter: at})
	return v.viewOf(host).Port
}

func TestPeersRefusalIsLifeUnlessItWasAlwaysThere(t *testing.T) {
	for name, c := range map[string]struct {
		surveyed   map[string]wire.Outcome
		wantSilent bool
	}{
		"the host has always refused":              {map[string]wire.Outcome{"a": wire.Refused, "b": wire.Answered}, true},
		"the host has accepted":                    {map[string]wire.Outcome{"a": wire.Answered, "b": wire.Refused}, false},
		"it was not probed, and all others refuse": {map[string]wire.Outcome{"b": wire.Refused, "c": wire.Refused}, true},
		"it was not probed, and one other accepts": {map[string]wire.Outcome{"b": wire.Refused, "c": wire.Answered}, false},
		"no host was probed":                       {nil, false},
	} {
		v := &peer{views: map[string]*hostView{}}
		for host, agent := range c.surveyed {
			hear(v, host, 1, wire.Answered, agent)
		}
		if got := hear(v, "a", lastReport+1, wire.Silent, wire.Refused); got.Silent() != c.wantSilent {
			t.Errorf("%s: the peer reports %q", name, got)
		}
	}
}

func TestPeerWithoutRouteCountsOnlyWhileItHearsAThirdHost(t *testing.T) {
	for third, wantSilent := range map[evidence.Gossip]bool{evidence.GossipAlive: true, evidence.GossipDead: false} {
		v := &peer{views: map[string]*hostView{}}
		v.viewOf("c").State = third
		hear(v, "a", 1, wire.Answered, wire.Answered)
		if got := hear(v, "a", lastReport+1, wire.NoRoute, wire.NoRoute); got.Silent() != wantSilent {
			t.Errorf("with a third host that is %s, the peer reports %q", third, got)
		}
	}
}
