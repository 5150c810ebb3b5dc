// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestPeerTakesAgentPortForKernelOnly: the kernel of a host that hangs still accepts connections to its agent's port.
func TestPeerTakesAgentPortForKernelOnly(t *testing.T) {
	v := &peer{views: map[string]*hostView{}}
	request := []probeTask{{host: "a", question: wire.Question{Port: 10250, TLS: true}}, {host: "a", question: wire.Question{Port: 7947}}}
	for _, c := range []struct {
		kubelet, agent wire.Outcome
		want           evidence.Answer
	}{
		{wire.Silent, wire.Answered, evidence.AnswerAccepted}, {wire.Answered, wire.Answered, evidence.AnswerSpoke}, {wire.Silent, wire.Refused, evidence.AnswerReset},
	} {
		v.updateProbes(nil, request, []wire.Answer{{Outcome: c.kubelet}, {Outcome: c.agent}}, evidence.LifeSign{Heard: true, NotBefore: 1, NotAfter: 2})
		if got := v.viewOf("a").Port; got != c.want {
			t.Errorf("port 10250 %s, the agent's port %s: %s, want %s", c.kubelet, c.agent, got, c.want)
		}
	}
}

// slowAgent takes as long over silent hosts as a real agent does.
type slowAgent struct{ fakeAgent }

func (a slowAgent) Probe(ctx context.Context, address string, questions []wire.Question) (wire.ProbeAnswer, error) {
	timeout := a.clock.NewTimer(wire.ProbeTimeoutMillis * time.Millisecond)
	select {
	case <-timeout.C():
	case <-ctx.Done():
	}
	return a.fakeAgent.Probe(ctx, address, questions)
}

// TestAnswersLastInLostZone: the agents need 20 s to probe 100 hosts. Meanwhile the quorum stands, and so does the answer of a
// single agent that still reaches the host.
func TestAnswersLastInLostZone(t *testing.T) {
	for name, reached := range map[string]bool{"by no agent": false, "by one agent": true} {
		t.Run("the host is reached "+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := prepareAgentsFixture(t, "a", "b", "c")
				c.cluster.agent, c.cluster.serves, c.cluster.cut = false, false, map[string]bool{"a": !reached, "b": true, "c": true}
				c.NewClient = func(node string) Agent { return slowAgent{fakeAgent{c.cluster, node}} }
				for i := range 100 {
					lost := Host{Node: fmt.Sprint("lost-", i), Address: fmt.Sprint("203.0.113.", i+1), NoAgent: true}
					c.hostList.Hosts, c.suspects[lost.Node] = append(c.hostList.Hosts, lost), lost
				}
				c.begin()
				c.pass(time.Second)
				c.suspect()
				c.pass(30 * time.Second)
				for range 60 {
					c.pass(time.Second)
					s := c.snapshot()
					_, life := s.PeerLife()
					if heard := strings.HasPrefix(life, "port"); heard != reached || !reached && (!s.PeerQuorum() || !s.AppFailsForPeers(podUID)) {
						t.Fatalf("the agents' answers have lapsed: %+v", s.AgentReports)
					}
				}
			})
		})
	}
}
