// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cloud

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// insistence is how often the cloud controller says "not found" before a case is judged. It says so every 5 s, and
// the first time is enough to release a host that is silent.
const insistence = 8

func TestNotFoundButHeard(t *testing.T) {
	for name, owner := range map[string]lab.Owner{"no owner": "", "Karpenter": lab.Karpenter} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			l := s.startLedger(owner)
			s.must(l.host.SetHidden(s.ctx(), true))
			s.must(l.host.Cut(s.ctx(), fault.API, fault.Both))
			s.awaitDeletes(insistence, lab.CloudControllerUser, "nodes", l.host.Name())
			l.expectHeld()

			s.must(l.host.SetHidden(s.ctx(), false))
			s.must(l.host.Heal(s.ctx(), fault.API, fault.Both))
			s.must(s.AwaitNoOpenIncident(s.ctx()))
			s.must(l.Remove(s.ctx()))
		})
	}
}

// This is a limit that docs/limits.md names: nobody can tell this machine from one that is gone. Only the storage can
// then keep it from writing.
func TestNotFoundAndCutOff(t *testing.T) {
	s := newStage(t)
	enforcing := s.startLedger("")
	h := enforcing.host
	permissive := s.startOn(h, cluster.AppSpec{Class: "permissive"})
	s.must(h.SetHidden(s.ctx(), true))
	s.must(h.Cut(s.ctx(), fault.API, fault.Both))
	s.must(h.Cut(s.ctx(), fault.Peers, fault.Both))

	enforcing.expectMoved()
	permissive.awaitSuccessor("ready", cluster.PodReady)
	if r := permissive.measure(); len(r.report.Interleavings) == 0 {
		t.Errorf("the permissive volume never had two writers; correct docs/limits.md: %+v", r.report.Writers)
	}
	if !h.Powered() || s.proof(h) == nil {
		t.Errorf("want a proof for %s, which still runs:\n%s", h.Name(), s.Diagnose(s.ctx()))
	}
}
