// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// headStart is how long an application fails before its host does. The kubelet renews its Lease meanwhile, with either timings.
const headStart = 25 * time.Second

// appFreezesFirst is what happens when a host runs out of memory.
func appFreezesFirst(t *testing.T) {
	s := startScenario(t, freeHost)
	s.checkMovesAfterFreeze(func() error { return s.host.Hang(s.ctx, lab.HangUserspace) })
}

// appFreezesAndKubeletDies has the kubelet's report on the container as the only sign.
func appFreezesAndKubeletDies(t *testing.T) {
	s := startScenario(t, freeHost)
	s.checkMovesAfterFreeze(func() error { return s.host.KillKubelet(s.ctx) })
}

func (s *scenario) checkMovesAfterFreeze(hostFails func() error) {
	s.Helper()
	s.setWhenNotServing(v1alpha1.NotServingFence)
	s.hangApp(s.apps[0])
	s.sleep(headStart)
	s.markFault()
	s.Must(hostFails())
	s.awaitServedElsewhere(s.apps[0])
	s.markTime("recovered")
	s.checkOnePowerLoss()
	s.checkLedgers()
	s.powerOnAndAwaitReturn()
}

// probeBlockedFirst: the application serves its client throughout, so its host keeps its power although the app asks for Fence.
func probeBlockedFirst(t *testing.T) {
	s := startScenario(t, freeHost)
	s.setWhenNotServing(v1alpha1.NotServingFence)
	s.Must(s.host.ClosePods())
	s.sleep(headStart)
	s.markFault()
	s.stopProcess(s.kubeletProcess())
	checkLeftOn := func(after string) {
		s.sleep(byTimings(30*time.Second, time.Minute)) // longer than a fence takes
		s.awaitIncident("the doubt to be named", func(h *v1alpha1.HostIncident) bool { return strings.Contains(h.Status.Next, evidence.MayServe) })
		s.checkNothingFenced()
		s.checkPodsUnchanged(after)
	}
	checkLeftOn("the kubelet's freeze")
	s.Must(s.host.KillKubelet(s.ctx))
	checkLeftOn("the kubelet's death")
	s.Must(s.host.OpenFirewall())
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncidentsClosed()
	s.checkSameContainers()
	s.checkLedgers()
}

// fencedTwice: the host gets its power back both times, and the second time with a Warning.
func fencedTwice(t *testing.T) {
	var host string
	for _, round := range []string{"first", "second"} {
		t.Run(round, func(t *testing.T) {
			s := startScenario(t, func(s scenario) string {
				if host == "" {
					host = freeHost(s)
				}
				return host
			})
			s.allowPowerOn(600)
			s.markFault()
			s.Must(s.host.Hang(s.ctx, lab.HangDead))
			s.awaitServedElsewhere(s.apps[0])
			s.markTime("recovered")
			s.awaitRebooted()
			s.checkOnePowerLoss()
			s.checkLedgers()
			if incident := s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed)); round == "second" {
				s.poll("the Warning", func() (bool, error) {
					found, err := s.Kubectl(s.ctx, "get", "events", "-A", "-o", "name", "--field-selector", "reason=FencedAgain,involvedObject.name="+incident.Name)
					return strings.Contains(found, "event/"), err
				})
			}
		})
	}
}
