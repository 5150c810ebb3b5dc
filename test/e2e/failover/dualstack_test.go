// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"net/netip"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// TestDualStack needs the flags -dual-stack and -agents.
func TestDualStack(t *testing.T) {
	t.Run("a dead kubelet", func(t *testing.T) {
		s := startDualStack(t)
		s.markFault()
		s.Must(s.host.KillKubelet(s.ctx))
		s.firstRequest("the refusal of the node controller", refusedUnready(s.pod.Name))
		s.sleep(25 * time.Second) // Kubernetes tries to evict the pod
		for _, seat := range s.ReachableClients(s.otherHost()) {
			s.connect(s.App, seat)
		}
		s.checkNothingFenced()
		s.Must(s.host.StartKubelet(s.ctx))
		s.awaitIncidentsClosed()
		s.checkSameContainers()
		for _, change := range s.Endpoints.Changes() {
			if change.Mono > s.faultAt {
				t.Errorf("the endpoints have changed to %v", change.Ready)
			}
		}
	})
	t.Run("a hang", func(t *testing.T) { startDualStack(t).checkDeadHostMoves(func(*scenario) {}) })
	t.Run("resets", connectionsReset)
	for _, cut := range []fault.NetworkPath{fault.IPv6, fault.IPv4} {
		t.Run("without "+string(cut), func(t *testing.T) { startDualStack(t).checkHeardWithout(cut) })
	}
	t.Run("without ipv6, by which the agents gossip", func(t *testing.T) {
		s := startDualStack(t)
		s.enableAgents()
		s.checkHeardWithout(fault.IPv6)
	})
	// Agents are asked only at a node's first address, as docs/install.md says.
	t.Run("limit: without ipv6 behind a firewall", func(t *testing.T) {
		s := startDualStack(t)
		s.enableAgents()
		s.markFault()
		s.Must(s.host.CloseFirewall()) // this opens the incident
		s.sleep(learnsHostsWithin)
		s.checkNothingFenced()
		s.Must(s.host.Cut(s.ctx, fault.IPv6, fault.Both))
		s.checkFailoverWith(func(offs int) bool { return offs >= 1 })
		s.Must(s.host.OpenFirewall())
		s.Must(s.host.Heal(s.ctx, fault.IPv6, fault.Both))
		s.powerOnAndAwaitReturn()
	})
}

func startDualStack(t *testing.T) *scenario {
	s := startScenario(t, freeHost)
	if all := s.pod.Status.PodIPs; len(all) != 2 || !netip.MustParseAddr(all[0].IP).Is6() {
		t.Fatalf("the pod has the addresses %v, want IPv6 and then IPv4: add the flag -dual-stack", all)
	}
	return s
}

// checkHeardWithout kills the kubelet, and cuts one family for several times as long as the loss of a host takes to confirm.
func (s *scenario) checkHeardWithout(family fault.NetworkPath) {
	s.Helper()
	s.sleep(learnsHostsWithin)
	s.markFault()
	s.Must(s.host.Cut(s.ctx, family, fault.Both))
	s.Must(s.host.KillKubelet(s.ctx))
	s.sleep(time.Minute)
	hi := s.awaitIncident("an incident", func(*v1alpha1.HostIncident) bool { return true })
	s.Logf("the verdict is %s: %s", hi.Status.Verdict, hi.Status.Next)
	s.checkNothingFenced()
	s.checkPodsUnchanged("a while without " + string(family))
	s.Must(s.host.Heal(s.ctx, family, fault.Both))
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncidentsClosed()
	s.checkLedgers()
}
