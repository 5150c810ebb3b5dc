// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// networkVariants are variants of case 8: faults of one network path of a host, with agents.
var networkVariants = []variant{
	{"an agent stops on a host that is well", false, agentStops},
	{"the agents stop everywhere and the host loses its power", false, allAgentsStop},
	{"the host is cut off from its peers", false, func(t *testing.T) { cutFromPeers(t, fault.Both, "Isolated") }},
	{"the host hears its peers and they do not hear it", false, func(t *testing.T) { cutFromPeers(t, fault.Out, "Isolated") }},
	{"the host's peers hear it and it does not hear them", false, func(t *testing.T) { cutFromPeers(t, fault.In, "Isolated") }},
	{"the kubelet dies on a host that is cut off from its peers", false, kubeletDiesOnCutHost},
	{"the leader is cut off from its peers and another host loses its power", false, leaderCutFromPeers},
	{"the API stops for ten minutes", false, apiStops},
	{"the API stops for ten minutes and the host loses its power meanwhile", false, hostLostDuringAPIOutage},
	{"the gossip's key is turned over and the host loses its power meanwhile", false, hostLostDuringKeyRotation},
}

// sleep waits for a time in which nothing may happen. The scenario tests exactly that.
func (s *scenario) sleep(d time.Duration) {
	s.Helper()
	over := time.NewTimer(d)
	defer over.Stop()
	select {
	case <-over.C:
	case <-s.ctx.Done():
		s.Fatal(s.ctx.Err())
	}
}

// stopAgent stops the agent on a host until the end of the scenario, or until the returned function is called.
func (s *scenario) stopAgent(host string) (goOn func()) {
	s.Helper()
	agent, err := s.AgentPod(s.ctx, host)
	s.Must(err)
	id, err := s.ProcessOf(agent, "witness")
	s.Must(err)
	return s.stopProcess(id)
}

// checkUndisturbed checks that the application was served and wrote without a pause, in the same containers, and that
// no device was commanded.
func (s *scenario) checkUndisturbed() {
	s.Helper()
	s.awaitIncidentsClosed()
	s.markTime("recovered")
	s.checkNothingFenced()
	s.checkNothingEvicted()
	s.checkSameContainers()
	until := mono.Nanoseconds()
	s.checkWroteThroughout(until)
	s.checkEndpointGaps(until)
	s.checkLedgers()
}

// agentStops: the other agents report the host as lost, and everything else on it answers.
func agentStops(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.markFault()
	goOn := s.stopAgent(s.host.Name())
	s.sleep(byTimings(20*time.Second, time.Minute)) // several times the duration of gossip, suspicion and proof
	s.markTime("held")
	s.checkPodsUnchanged("a while without the agent")
	goOn()
	s.Must(s.AwaitAgents(s.waitContext()))
	s.checkUndisturbed()
}

// allAgentsStop: Holdfast works as without agents. After two minutes it no longer expects their answers.
func allAgentsStop(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	for _, h := range s.Lab.Hosts() {
		s.stopAgent(h.Name())
	}
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkFailover(1)
	s.powerOnAndAwaitReturn()
}

// cutFromPeers: the host reaches the API and its storage, but no other host. It is recognised as alive, whichever
// direction is cut.
func cutFromPeers(t *testing.T, direction fault.Direction, want string) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.markFault()
	s.Must(s.host.Cut(s.ctx, fault.Peers, direction))
	s.awaitIncident(want, verdictIs(want))
	s.markTime("detected")
	s.sleep(byTimings(20*time.Second, 90*time.Second)) // several times confirmAfterSeconds
	s.markTime("held")
	s.awaitIncident("still "+want, verdictIs(want))
	s.checkPodsUnchanged("a while without peers")
	s.Must(s.host.Heal(s.ctx, fault.Peers, fault.Both))
	s.awaitIncidentsClosed()
	s.markTime("recovered")
	s.checkNothingFenced()
	s.checkNothingEvicted()
	s.checkSameContainers()
	s.checkWroteThroughout(mono.Nanoseconds())
	s.checkLedgers()
}

// kubeletDiesOnCutHost: the agent's own Lease is the only evidence that the host is alive.
func kubeletDiesOnCutHost(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	s.Must(s.host.Cut(s.ctx, fault.Peers, fault.Both))
	s.awaitIncident("Isolated", verdictIs("Isolated"))
	s.markTime("detected")
	s.sleep(byTimings(30*time.Second, 2*time.Minute)) // the lease has expired, and silence would be confirmed
	s.markTime("held")
	s.awaitIncident("still Isolated", verdictIs("Isolated"))
	s.checkPodsUnchanged("a while with the agent's Lease as the only evidence")
	s.Must(s.host.Heal(s.ctx, fault.Peers, fault.Both))
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncidentsClosed()
	s.markTime("recovered")
	s.checkNothingFenced()
	s.checkSameContainers()
	s.checkWroteThroughout(mono.Nanoseconds())
	s.checkLedgers()
}

// leaderCutFromPeers: the leader reaches the API only, so every host and agent is silent to it. It steps down, and the
// next leader finds the lost host. The first leader's host is not fenced.
func leaderCutFromPeers(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	leader, err := s.Leader(s.waitContext())
	s.Must(err)
	minority, err := s.Lab.Host(leader.Spec.NodeName)
	s.Must(err)
	_, err = s.Kubectl(s.waitContext(), "cordon", minority.Name()) // a successor there would be held, because the host is cut off; undone after the scenario
	s.Must(err)
	s.markFault()
	s.Must(minority.Cut(s.ctx, fault.Peers, fault.Both))
	s.Must(s.host.PowerOff(s.ctx))
	_, err = s.AwaitLeader(s.withTimeout(3*time.Minute), leader.Name) // a leader may not step down within its first two minutes
	s.Must(err)
	s.markTime("leader")
	s.Must(s.AwaitNoOpenIncident(s.waitContext(), s.host.Name())) // the first leader may mark the successor's host Isolated and hold its pod; the next leader can reach it
	s.checkFailover(1)
	s.checkOthersNotFenced()
	s.Must(minority.Heal(s.ctx, fault.Peers, fault.Both))
	s.powerOnAndAwaitReturn()
}

// checkOthersNotFenced checks that no device of another host was commanded.
func (s *scenario) checkOthersNotFenced() {
	s.Helper()
	for _, h := range s.Lab.Hosts() {
		if h.Name() == s.host.Name() {
			continue
		}
		calls, err := s.BMCCalls(h.Name(), s.faultAt)
		s.Must(err)
		if offs := cluster.OffCommands(calls); len(offs) > 0 {
			s.Errorf("%s is alive, and its device was commanded: %+v", h.Name(), offs)
		}
	}
}

// apiOutage is the duration of the control plane's outage (goal R8).
func apiOutage() time.Duration { return byTimings(time.Minute, 10*time.Minute) }

// apiStops: no host can renew its lease, because the API is down. Nothing is fenced or evicted and no endpoint is lost,
// neither during the outage nor after it.
func apiStops(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	s.enableAgents()
	inside := s.startHostClients()
	s.markFault()
	s.Must(s.Lab.StopAPI(s.ctx, 0))
	s.sleep(apiOutage())
	s.markTime("held")
	s.Must(s.Lab.StartAPI(s.ctx, 0))
	s.awaitHostsReady()
	s.sleep(byTimings(20*time.Second, 90*time.Second)) // time for late reactions of Kubernetes or Holdfast
	for _, p := range s.guardedApps() {
		s.Must(inside[p.Name].AwaitServed(s.waitContext()))
	}
	s.awaitIncidentsClosed()
	s.markTime("recovered")
	s.checkSameContainers()
	until := mono.Nanoseconds()
	s.checkWroteThroughout(until)
	s.checkNothingFenced()
	s.checkNothingEvicted()
	s.checkServedThroughout(inside, until)
	s.checkLedgers()
}

// hostLostDuringAPIOutage: when the API returns, one of the silent hosts is dead. Only that host is fenced.
func hostLostDuringAPIOutage(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.markFault()
	s.Must(s.Lab.StopAPI(s.ctx, 0))
	s.sleep(apiOutage() / 2)
	s.Must(s.host.PowerOff(s.ctx))
	s.sleep(apiOutage() / 2)
	s.Must(s.Lab.StartAPI(s.ctx, 0))
	s.checkFailover(1)
	s.checkOthersNotFenced()
	s.powerOnAndAwaitReturn()
}

// hostLostDuringKeyRotation: a rotation has three steps, each after every host was healthy for five minutes. The host
// is lost once all agents send with the next key. No incident may be opened before that.
func hostLostDuringKeyRotation(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	keys := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: manifest.Namespace, Name: manifest.KeysSecret}}
	s.Must(s.Client.Get(s.ctx, client.ObjectKeyFromObject(keys), keys))
	first := string(keys.Data["primary"])
	s.Must(s.Client.Patch(s.ctx, keys, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"guard.holdfast.dev/turn":"now"}}}`))))
	s.awaitKeyRotated(keys, first)
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkFailover(1)
	s.powerOnAndAwaitReturn()
	s.Must(s.AwaitAgents(s.waitContext()))
}

// awaitKeyRotated waits until all agents send with a new key and still accept the first one. No incident may be opened
// meanwhile.
func (s *scenario) awaitKeyRotated(keys *corev1.Secret, first string) {
	s.Helper()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ctx := s.withTimeout(20 * time.Minute); ; {
		s.Must(s.Client.Get(ctx, client.ObjectKeyFromObject(keys), keys))
		s.checkNoOpenIncident()
		if now := string(keys.Data["primary"]); now != first && len(now) == len(first) && string(keys.Data["previous"]) == first {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			s.Fatalf("the gossip key is not rotated: the Secret has %d keys", len(keys.Data))
		}
	}
}

// checkNoOpenIncident checks that no incident is open.
func (s *scenario) checkNoOpenIncident() {
	s.Helper()
	open, err := s.OpenIncidents(s.ctx)
	s.Must(err)
	for _, h := range open {
		s.Fatalf("incident %s is open: %s of %s", h.Name, h.Status.Verdict, h.Spec.NodeName)
	}
}
