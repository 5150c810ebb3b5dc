// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"testing"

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
