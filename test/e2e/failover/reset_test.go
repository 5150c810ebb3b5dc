// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"encoding/json"
	"errors"
	"syscall"
	"testing"
	"time"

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
		if c.InPod {
			want = syscall.ECONNRESET
		}
		if !errors.Is(how, want) || after > allowedPause(maxReset) {
			t.Errorf("the connection of the client in a %s ended %s after proof by %v, want %v within %s", c.ClientSpec, after, how, want, allowedPause(maxReset))
		}
		slowest = max(slowest, after)
	}
	t.Logf("the slowest of %d clients noticed the end %s after proof", len(open), slowest)
	hi := s.awaitIncident("every agent's answer", func(h *v1alpha1.HostIncident) bool {
		r := h.Status.Resets
		return len(r) == 1 && int(r[0].Done) == len(s.Lab.Hosts())-1
	})
	if r := hi.Status.Resets[0]; r.Address != s.pod.Status.PodIP || r.Hosts != r.Done || int(r.Connections) < len(open) || r.EndedAt != nil {
		t.Errorf("the journal says %+v, and %d connections to %s were open", r, len(open), s.pod.Status.PodIP)
	}
	next, err := s.Connect(s.waitContext(), open[0].ClientSpec)
	s.Must(err)
	t.Cleanup(func() { _ = next.Close() })
	s.powerOnAndAwaitReturn()
	if hi := s.awaitIncident("an end", func(h *v1alpha1.HostIncident) bool { return len(h.Status.Resets) == 1 }); hi.Status.Resets[0].EndedAt == nil {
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
