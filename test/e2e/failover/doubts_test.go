// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestCaughtDevice: the BMC of the node that runs the ledger and the leader reads Off. The node is then cut off, and keeps its storage.
func TestCaughtDevice(t *testing.T) {
	s := startScenario(t, leaderHost)
	s.Must(s.InstallPlugin(s.ctx))
	s.Must(s.host.SetBMCMode(s.ctx, bmc.LieOff))
	s.awaitOutput("kubectl get fp -o jsonpath='{..contradicted[*].nodeName}'", s.host.Name())
	s.awaitOutput("kubectl guard status --check || true", "has read Off while the node runs")
	leader, err := s.Leader(s.ctx)
	s.Must(err)
	s.markFault()
	s.Must(errors.Join(s.host.Cut(s.ctx, fault.API, fault.Both), s.host.Cut(s.ctx, fault.Peers, fault.Both)))
	_, err = s.AwaitLeader(s.waitContext(), leader.Name)
	s.Must(err)
	t.Log(s.awaitIncident("the block", blockedFor(v1alpha1.ReasonNoMethod)).Status.Next)
	s.letPass(45 * time.Second) // longer than any wait of a proof
	s.checkPodsUnchanged("the cut")
	s.checkOnlyWriter()

	s.Must(errors.Join(s.host.Heal(s.ctx, fault.All, fault.Both), s.host.SetBMCMode(s.ctx, bmc.Clear)))
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
	s.extraWait = evidence.FalseOffCountsFor
	s.awaitOutput("kubectl get fp -o jsonpath='{..readiness[*].message}'", "reads On again")
	_, err = s.AwaitProfile(s.waitContext(), "the BMC to count again", func(p *v1alpha1.FencingProfile) bool { return p.Status.Unready == 0 })
	s.Must(err)
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitIncident("Recovered", conditionIsTrue(v1alpha1.ConditionRecovered))
	s.Must(s.AwaitServed(s.waitContext()))
	s.checkLedgers()
}

// TestBootingNodeKeepsItsPower: an app names the node in its template, until the node has been fenced and boots again.
func TestBootingNodeKeepsItsPower(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) { p.AfterRelease = v1alpha1.AfterReleasePowerOn }))
	defer func() {
		s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) { p.AfterRelease = v1alpha1.AfterReleaseStayOff }))
	}()
	named, err := s.StartApp(s.waitContext(), cluster.AppSpec{Name: "named", Kind: "StatefulSet", Class: "enforcing", Placement: "nodeName: " + s.host.Name()})
	s.Must(err)
	defer func() { s.Must(named.Remove(s.waitContext())) }()
	s.markFault()
	s.Must(errors.Join(s.host.Hang(s.ctx, lab.HangDead), s.host.Cut(s.ctx, fault.All, fault.Both))) // the cut makes the next boot slow
	s.awaitIncident("the On command", func(h *v1alpha1.HostIncident) bool {
		return h.Status.PowerBack != nil && h.Status.PowerBack.Commands > 0
	})
	s.letPass(5 * time.Second)
	s.Stage.Run("patch", "-n", cluster.Namespace, named.Workload(), "-p", `{"spec":{"template":{"spec":{"nodeName":null}}}}`)
	s.letPass(45 * time.Second)
	s.Must(s.host.Heal(s.ctx, fault.All, fault.Both))
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
	s.Must(named.AwaitServed(s.waitContext()))
	s.checkOnePowerLoss()
	s.WantOneWriter(named)
}

// letPass gives Holdfast time to do what it must not.
func (s *scenario) letPass(span time.Duration) {
	end := mono.Nanoseconds() + span.Nanoseconds()
	s.poll(span.String()+" to pass", func() (bool, error) { return mono.Nanoseconds() > end, nil })
}
