// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package storage

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// newDarkStage has witness agents, and the blocklist as the second level after the BMC.
func newDarkStage(t *testing.T) *stage {
	t.Helper()
	s := newStage(t, &shared.withBMC)
	t.Cleanup(func() {
		s.reboot()
		s.Must(errors.Join(s.SetBlocklistLevel(s.Wait(), false), s.SetAgents(s.Wait(), false)))
	})
	s.Must(errors.Join(s.SetBlocklistLevel(s.Wait(), true), s.SetAgents(s.Wait(), true)))
	return s
}

// startMapped starts a ledger that accepts a ban as the proof.
func (s *stage) startMapped() *cluster.App {
	s.T.Helper()
	a := s.startLedger(lab.CephClass, v1alpha1.MinimumProofDetached)
	s.playMapping(a)
	return a
}

// playMapping plays the agent's record of an image, because the ledger's volume is CephFS.
func (s *stage) playMapping(a *cluster.App) {
	s.T.Helper()
	remove, err := a.PlayMapping(s.Wait(), s.host)
	s.Must(err)
	s.T.Cleanup(func() { s.Must(remove(s.Wait())) })
}

// awaitProvable waits until a ban would be a proof for the ledger.
func (s *stage) awaitProvable(a *cluster.App) {
	s.T.Helper()
	s.Must(s.AwaitBannable(s.Wait(), s.host))
	_, err := a.AwaitMovesInTheDark(s.Wait(), s.host)
	s.Must(err)
}

// pullCord ends the host and its BMC.
func (s *stage) pullCord() {
	s.T.Helper()
	s.Must(errors.Join(s.host.SetBMCMode(s.Wait(), bmc.Dead), s.host.PowerOff(s.Wait())))
}

// The sidecar's Lease has to expire. The controller's pod is replaced once Holdfast's taint has evicted it.
func TestDarkHostThatRanPartOfCSIAddonsIsBanned(t *testing.T) {
	for _, part := range []string{"sidecar", "controller"} {
		t.Run(part, func(t *testing.T) {
			s := newDarkStage(t)
			at, wait := parked(), forecast.ControllerWait
			if part == "sidecar" {
				at.Leader, wait = s.host, forecast.SidecarWait("", 137*time.Second)
			} else {
				at.Controller = s.host
			}
			t.Cleanup(func() {
				s.reboot()
				s.Must(s.Lab.PlaceAddons(s.Wait(), parked()))
			})
			s.Must(s.Lab.PlaceAddons(s.Wait(), at))
			a := s.startMapped()
			s.awaitProvable(a)
			g, err := a.AwaitGuard(s.Wait(), "a forecast that counts the wait for the "+part, func(g *v1alpha1.GuardedStatefulApp) bool {
				dark := g.Status.IfHostGoesDark
				return dark != nil && float64(dark.WithinSeconds) > wait.Takes.Seconds()
			})
			s.Must(err)
			t.Log("the forecast:", g.Status.IfHostGoesDark.Message)

			s.WaitLimit = time.Duration(g.Status.IfHostGoesDark.WithinSeconds) * time.Second
			lost := mono.Nanoseconds()
			s.pullCord()
			s.awaitMove(a)
			s.WantProofByBan(s.host)
			s.checkWriters(a, 2)
			t.Log(s.timesSince(lost))
			early, err := s.Requests(lost, events.Query{Verbs: []string{"delete"}, Until: s.phases(lost)["proven"], Match: func(r events.Request) bool {
				tried := strings.Contains(r.URI, "dryRun") || strings.Contains(r.URI, "/pods/holdfast-canary-") // those test the admission policies
				return cluster.ByHoldfast(r) && r.Code < 300 && !tried && (r.Resource == "leases" || r.Resource == "pods")
			}})
			s.Must(err)
			if len(early) > 0 {
				t.Errorf("Holdfast deleted %s before it had a proof", early[0].URI)
			}
			s.reboot()
			s.WantBanned()
		})
	}
}

func TestUserThatCannotLiftABanSetsNone(t *testing.T) {
	s := newDarkStage(t)
	t.Cleanup(func() { s.Must(s.SetFenceUser(s.Wait(), lab.RookUser)) })
	s.Must(s.SetFenceUser(s.Wait(), lab.WeakUser))
	a := s.startMapped()
	s.Must(s.AwaitStorageClients(s.Wait(), s.host))
	_, err := a.AwaitGuard(s.Wait(), "a finding that names the missing right", func(g *v1alpha1.GuardedStatefulApp) bool {
		dark := g.Status.IfHostGoesDark
		return dark != nil && dark.Outcome == v1alpha1.OutcomeStaysHeld && slices.ContainsFunc(g.Status.Findings, func(f v1alpha1.Finding) bool {
			return f.Reason == v1alpha1.ReasonBanCannotBeLifted && strings.Contains(f.Message, "osd blocklist")
		})
	})
	s.Must(err)

	t.Log("a ban is no proof")
	s.pullCord()
	_, err = s.AwaitIncident(s.Wait(), s.host.Name(), "a blocked incident without a proof", func(i *v1alpha1.HostIncident) bool {
		return !i.Status.Step.Over() && i.Status.Proof == nil && meta.IsStatusConditionTrue(i.Status.Conditions, v1alpha1.ConditionBlocked)
	})
	s.Must(err)
	s.WantBanned()

	t.Log("no ban follows the BMC's proof")
	s.Must(s.host.SetBMCMode(s.Wait(), bmc.Clear))
	if proof := s.awaitMove(a); proof.Strength == v1alpha1.ProofDetached {
		t.Errorf("the proof is %+v, want that of the BMC", proof)
	}
	s.WantBanned()
	if _, asked := s.phases(s.since)["ban requested"]; asked {
		t.Error("Holdfast asked csi-addons for a ban")
	}
	s.checkWriters(a, 2)
}
