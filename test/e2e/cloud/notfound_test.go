// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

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
			s.Must(l.host.SetHidden(s.Wait(), true))
			s.Must(l.host.Cut(s.Wait(), fault.API, fault.Both))
			s.awaitDeletes(insistence, lab.CloudControllerUser, "nodes", l.host.Name())
			l.expectHeld()

			s.Must(l.host.SetHidden(s.Wait(), false))
			s.Must(l.host.Heal(s.Wait(), fault.API, fault.Both))
			s.Must(s.AwaitNoOpenIncident(s.Wait()))
			s.Must(l.Remove(s.Wait()))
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
	s.Must(h.SetHidden(s.Wait(), true))
	s.Must(h.Cut(s.Wait(), fault.API, fault.Both))
	s.Must(h.Cut(s.Wait(), fault.Peers, fault.Both))

	enforcing.expectMoved()
	permissive.awaitSuccessor("ready", cluster.PodReady)
	if r := permissive.measure(); len(r.report.Interleavings) == 0 {
		t.Errorf("the permissive volume never had two writers; correct docs/limits.md: %+v", r.report.Writers)
	}
	if !h.Powered() || s.proof(h) == nil {
		t.Errorf("want a proof for %s, which still runs:\n%s", h.Name(), s.Diagnose(s.Wait()))
	}
}
