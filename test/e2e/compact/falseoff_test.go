// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package compact

import (
	"context"
	"errors"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// TestFalseOffOfAHostThatIsCutOff: its leaders cannot reach a quorum of etcd, so they write nothing beside their successors.
func TestFalseOffOfAHostThatIsCutOff(t *testing.T) {
	s := newStage(t, false, allLeaders...)
	old := s.process(lab.Scheduler)
	incident := s.failOver(func(ctx context.Context) error {
		return errors.Join(s.host.Cut(ctx, fault.All, fault.Both), s.host.SetBMCMode(ctx, bmc.LieOff))
	})
	s.Must(old.Wait(s.Ctx))
	t.Logf("Holdfast has ended %v, and the old scheduler has given up", endedLeases(incident))
	s.Must(errors.Join(s.host.PowerOff(s.Ctx), s.host.Heal(s.Ctx, fault.All, fault.Both), s.host.SetBMCMode(s.Ctx, bmc.Clear)))
	s.Must(s.BringBack(s.Ctx, s.host))
}

// TestFalseOffOfAHostThatStillLeads: only the control plane's programs still work, and nobody can see that but in their Leases.
// Holdfast spares those. The test then deletes them, as Holdfast would if the host's clock were seconds behind.
// On a busy machine, the old and the new leader then both ran for 11 s.
func TestFalseOffOfAHostThatStillLeads(t *testing.T) {
	s := newStage(t, false, allLeaders...)
	incident := s.failOver(func(ctx context.Context) error {
		agent, err := s.AgentPod(ctx, s.host.Name())
		s.Must(err)
		witness, err := s.ProcessOf(agent, "witness")
		s.Must(err)
		s.nft("add table inet mute; add chain inet mute in { type filter hook prerouting priority -300; }; " +
			"add rule inet mute in tcp dport { 10250, 8080, 8081 } drop")
		return errors.Join(s.host.KillKubelet(ctx), witness.Signal(unix.SIGKILL), s.host.SetBMCMode(ctx, bmc.LieOff))
	})
	if ended := endedLeases(incident); len(ended) > 0 || !s.host.Powered() {
		t.Errorf("Holdfast has ended %v, and the host has power: %t", ended, s.host.Powered())
	}
	for _, program := range []string{lab.Scheduler, lab.ControllerManager} {
		t.Logf("two replicas of %s have led for %s", program, s.leadTwice(program).Round(100*time.Millisecond))
	}
	s.Must(errors.Join(s.host.PowerOff(s.Ctx), s.host.SetBMCMode(s.Ctx, bmc.Clear)))
	s.nft("delete table inet mute")
	s.Must(s.BringBack(s.Ctx, s.host))
}

// leadTwice deletes the host's Lease until another replica has taken it, and returns how long the old leader runs beside that one.
func (s *stage) leadTwice(program string) time.Duration {
	old := s.process(program)
	s.Must(await.Every(s.Ctx, 100*time.Millisecond, "another leader of "+program, func() (bool, error) {
		holder, err := s.Lab.LeaseHolder(s.Ctx, program)
		if holder == s.host.Name() { // the old leader may be the first to create it again
			s.Run("-n", "kube-system", "delete", "lease", program, "--wait=false")
		}
		return holder != "" && holder != s.host.Name(), err
	}))
	taken := time.Now()
	s.Must(old.Wait(s.Ctx))
	return time.Since(taken)
}

func (s *stage) process(service string) process.ID {
	s.T.Helper()
	pid, err := s.host.ServicePID(s.Ctx, service)
	s.Must(err)
	id, err := process.Find(pid)
	s.Must(err)
	return id
}

func (s *stage) nft(commands string) {
	s.T.Helper()
	if text, err := exec.CommandContext(s.Ctx, "nsenter", "--net="+s.host.NetNS(), "nft", commands).CombinedOutput(); err != nil {
		s.T.Fatalf("nft: %v: %s", err, text)
	}
}
