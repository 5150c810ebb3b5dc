// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// TestCase8Witnesses runs with an agent on every host.
func TestCase8Witnesses(t *testing.T) {
	runCase(t, 8, append([]variant{
		{"a kubelet that hangs is restarted", false, kubeletRestarted},
		{"kubelet and agent stop, the application answers", false, kubeletAndAgentStop},
		{"connections to a lost pod are reset", false, connectionsReset},
		{"connections are recycled when a member comes", false, connectionsRecycled},
		{"a firewall closes the port of the agents", false, agentsFallSilent},
	}, networkVariants...)...)
}

func agentsFallSilent(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	for _, h := range s.Lab.Hosts() {
		s.Must(h.BlockAgentPort())
	}
	_, err := s.Kubectl(s.ctx, "wait", "guardconfig/cluster", "--for=condition=WitnessesReady=False", "--timeout=4m")
	s.Must(err)
	condition := s.Stage.Run("get", "guardconfig/cluster", `-o=jsonpath={.status.conditions[?(@.type=="WitnessesReady")]}`)
	if !strings.Contains(condition, v1alpha1.ReasonWitnessesSilent) {
		s.Errorf("the condition is %s", condition)
	}
	for _, h := range s.Lab.Hosts() {
		s.Must(h.EndAnswers())
	}
	s.Stage.Run("wait", "guardconfig/cluster", "--for=condition=WitnessesReady", "--timeout=2m")
	s.checkNothingFenced()
}

// enableAgents runs agents on every host for the scenario, which may restart kubelets.
func (s *scenario) enableAgents() {
	s.Helper()
	s.Must(s.Cluster.SetAgents(s.waitContext(), true))
	s.Cleanup(func() {
		if !s.CanProbeApps() {
			return // every scenario of a hardened site has agents
		}
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout())
		defer cancel()
		if err := s.Cluster.SetAgents(ctx, false); err != nil {
			s.Error(err)
		}
	})
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	s.Must(s.Client.Patch(s.ctx, config, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"witness":{"kubeletUnit":"kubelet.service"}}}`))))
	now, err := s.AwaitConfig(s.waitContext(), "the new settings", func(g *v1alpha1.GuardConfig) bool { return g.Spec.Witness.KubeletUnit != "" })
	s.Must(err)
	_, err = s.AwaitConfig(s.waitContext(), "agents of the new settings", func(g *v1alpha1.GuardConfig) bool {
		for _, c := range g.Status.Conditions {
			if c.Type == v1alpha1.ConditionWitnessesReady && c.ObservedGeneration >= now.Generation {
				return c.Status == metav1.ConditionTrue
			}
		}
		return false
	})
	s.Must(err)
}

// stopProcess stops a process until the end of the scenario, or until the returned function is called.
func (s *scenario) stopProcess(id process.ID) (goOn func()) {
	s.Helper()
	s.Must(id.Stop(s.ctx))
	goOn = func() {
		if id.Alive() {
			if err := id.Continue(context.Background()); err != nil {
				s.Error(err)
			}
		}
	}
	s.Cleanup(goOn)
	return goOn
}

func (s *scenario) kubeletProcess() process.ID {
	s.Helper()
	pid, err := s.host.ServicePID(s.ctx, "kubelet")
	s.Must(err)
	id, err := process.Find(pid)
	s.Must(err)
	return id
}

// kubeletRestarted: the kubelet hangs. The agent of its host reports that, and that runtime and API answer there. Once
// the lease has expired, the kubelet is restarted once, after an entry in the journal. Nothing is fenced, and the
// application is not affected.
func kubeletRestarted(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.Must(s.PatchGuard(s.ctx, `{"spec":{"onKubeletFailure":{"repair":"RestartKubelet"}}}`))
	s.Cleanup(func() {
		if err := s.PatchGuard(context.Background(), `{"spec":{"onKubeletFailure":{"repair":"None"}}}`); err != nil {
			s.Error(err)
		}
	})
	s.markFault()
	s.stopProcess(s.kubeletProcess())
	s.awaitIncident("KubeletDown", verdictIs("KubeletDown"))
	s.markTime("detected")
	hi := s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	if r := hi.Status.Repairs; len(r) != 1 || r[0].State != v1alpha1.RepairDone {
		t.Errorf("repairs are %+v, want one that was done", r)
	}
	s.checkNothingFenced()
	s.checkSameContainers()
	s.checkWroteThroughout(mono.Nanoseconds())
	s.checkLedgers()
}

// kubeletAndAgentStop: only the application gives evidence that the host is alive, by answering the agents of other
// hosts.
func kubeletAndAgentStop(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.markFault()
	on := []func(){s.stopProcess(s.kubeletProcess()), s.stopAgent(s.host.Name())}
	found := "KubeletDown"
	if !s.CanProbeApps() {
		found = "Hung" // only the kernel of such a host answers
	}
	hi := s.awaitIncident(found, verdictIs(found))
	s.markTime("detected")
	for _, p := range s.guardedApps() {
		s.awaitHold(p, hi)
	}
	s.checkStaysHeld()
	for _, goOn := range on {
		goOn()
	}
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	s.checkNothingFenced()
	s.checkSameContainers()
	until := mono.Nanoseconds()
	s.checkWroteThroughout(until)
	s.checkEndpointGaps(until)
	s.checkLedgers()
}
