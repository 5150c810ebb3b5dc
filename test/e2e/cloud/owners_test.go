// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab"
)

// Consolidation, drift, expiry and a spot warning all begin with the deletion of the NodeClaim.
func TestKarpenterReplacesAHealthyNode(t *testing.T) {
	s := newStage(t)
	l := s.startLedger(lab.Karpenter)
	s.Run("delete", "nodeclaims", "--all", "--wait=false")
	l.expectReplaced()
}

func TestKarpenterRepairsAHungNode(t *testing.T) {
	s := newStage(t)
	l := s.startLedger(lab.Karpenter)
	s.Must(l.host.Hang(s.Wait(), lab.HangDead))
	l.expectReplaced()
}

// The kernel of this host still answers, so it is not silent before Karpenter terminates it. The cloud controller is
// stopped, because its report would come before Karpenter's.
func TestKarpenterAloneRepairsHungProcesses(t *testing.T) {
	s := newStage(t)
	l := s.startLedger(lab.Karpenter)
	cloudController, err := s.Lab.Process("node-lifecycle")
	s.Must(err)
	t.Cleanup(func() { s.Must(cloudController.Continue(s.Wait())) })
	s.Must(cloudController.Stop(s.Wait()))
	s.Must(l.host.Hang(s.Wait(), lab.HangUserspace))
	l.expectReplaced()
}

// The test deletes the Machine when its Node is not Ready, as a MachineHealthCheck has it deleted.
func TestClusterAPIDeletesAHungMachine(t *testing.T) {
	s := newStage(t)
	l := s.startLedger(lab.ClusterAPI)
	machine := "machine/" + l.host.Name()
	s.Run("wait", "--timeout=5m", "--for=condition=NodeReady", machine)
	s.Must(l.host.Hang(s.Wait(), lab.HangDead))
	s.AwaitNotReady(l.host)
	s.Run("delete", machine, "--wait=false")
	l.expectReplaced()
	s.Run("wait", "--timeout=5m", "--for=delete", machine)
}
