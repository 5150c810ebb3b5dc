// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"encoding/json"
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/events"
)

// maxReset is the promised time from proof to the end of a client's connection.
const maxReset = 2 * time.Second

// connectionsReset: the host loses its power while clients on other hosts have connections to the ledger, some of them
// idle. Each connection is reset once the host is proven off. Connections to the successor are not reset.
func connectionsReset(t *testing.T) {
	s := startScenario(t, freeHost)
	addresses := s.pod.Status.PodIPs
	s.enableAgents()
	var open []*cluster.Connection
	for _, h := range s.Lab.Hosts() {
		if h.Name() == s.host.Name() {
			continue
		}
		for _, seat := range s.ReachableClients(h.Name()) {
			c, err := s.Connect(s.waitContext(), seat)
			s.Must(err)
			t.Cleanup(func() { _ = c.Close() }) // the scenario is over by then
			open = append(open, c)
		}
	}
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkFailover(1)
	proven, slowest := s.proofTime(), time.Duration(0)
	for _, c := range open {
		at, how, err := c.AwaitEnd(s.waitContext())
		s.Must(err)
		after, want := time.Duration(at.Mono-proven), syscall.ECONNABORTED
		if c.InPod || c.Writes && errors.Is(how, syscall.ECONNRESET) { // a request may come before the agent ends the socket
			want = syscall.ECONNRESET
		}
		if !errors.Is(how, want) || after > allowedPause(maxReset) {
			t.Errorf("the connection of the client in a %s ended %s after proof by %v, want %v within %s", c.ClientSpec, after, how, want, allowedPause(maxReset))
		}
		slowest = max(slowest, after)
	}
	t.Logf("the slowest of %d clients noticed the end %s after proof", len(open), slowest)
	unanswered := func(r v1alpha1.ConnectionReset) bool { return int(r.Done) != len(s.Lab.Hosts())-1 }
	hi := s.awaitIncident("every agent's answer", func(h *v1alpha1.HostIncident) bool {
		return len(h.Status.Resets) == len(addresses) && !slices.ContainsFunc(h.Status.Resets, unanswered)
	})
	for _, r := range hi.Status.Resets {
		if each := len(open) / len(addresses); !slices.Contains(addresses, corev1.PodIP{IP: r.Address}) || r.Hosts != r.Done || int(r.Connections) < each || r.EndedAt != nil {
			t.Errorf("the journal says %+v, and %d connections to each of %v were open", r, each, addresses)
		}
	}
	next, err := s.Connect(s.waitContext(), open[0].ClientSpec)
	s.Must(err)
	t.Cleanup(func() { _ = next.Close() })
	s.powerOnAndAwaitReturn()
	lasts := func(r v1alpha1.ConnectionReset) bool { return r.EndedAt == nil }
	if hi := s.awaitIncident("an end", func(h *v1alpha1.HostIncident) bool { return len(h.Status.Resets) == len(addresses) }); slices.ContainsFunc(hi.Status.Resets, lasts) {
		t.Errorf("the host is back, and the journal says %+v", hi.Status.Resets)
	}
	select {
	case <-next.Ended():
		t.Error("the connection to the successor was ended too")
	default:
	}
}

// proofTime returns when the proof was written to the API server.
func (s *scenario) proofTime() int64 {
	s.Helper()
	return s.firstRequest("the proof", events.Query{Verbs: []string{"update", "patch"}, Resource: "hostincidents", Subresource: "status", Match: func(r events.Request) bool {
		var h v1alpha1.HostIncident
		return r.Code == 200 && json.Unmarshal(r.Sent, &h) == nil && h.Spec.NodeName == s.host.Name() && h.Status.Proof != nil
	}}).Received
}
