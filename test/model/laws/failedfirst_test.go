// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

func TestBlockedProbeCostsNothingWithoutRuntime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, witnesses := range []string{"0 witnesses watch", "3 witnesses watch"} {
			s := twice{t, newRun(reconcilers.Start(t.Context()), "b1").Story}
			s.play("app db-0; device ipmi; policy whenNotServing=Fence; "+witnesses, world.WarmUp)
			s.play("app db-0 lets no probe in", time.Hour)
			if after, fenced := s.play("runtime dies", 2*time.Minute)[plan.SwitchOff]; fenced {
				t.Errorf("%s, and the node is powered off after %s", witnesses, after)
			}
			var status v1alpha1.HostIncidentStatus
			report.UpdateStatus(&status, &s.Last.Decision, func(evidence.Instant) time.Time { return world.Epoch })
			if !strings.Contains(status.Next, "may only be blocked") {
				t.Errorf("%s, and the status does not name the doubt: %s", witnesses, status.Next)
			}
		}
	})
}

// TestBlockedProbeCostsNothing blocks the probes of an application that goes on serving, and then lets its kubelet fail. There is
// neither a fence nor an eviction, and the status promises none.
func TestBlockedProbeCostsNothing(t *testing.T) {
	t.Parallel()
	const (
		blocked = "app db-0 lets no probe in"
		follows = "app db-0 follows another and is not Ready"
		setUp   = "app db-0; device ipmi; policy whenNotServing=Fence; host is an instance of aws; Cluster API owns the machine; "
	)
	// The steps are 25 s apart.
	histories := map[string][]string{
		"a NetworkPolicy":                     {blocked},
		"a mesh that accepts the connections": {"app db-0 is in a mesh", blocked},
		"a standby member":                    {follows, blocked},
		"a standby that answers its probe":    {"app db-0 becomes a standby that answers with an error"},
		"a member that is demoted much later": {blocked, blocked, blocked, blocked, follows},
		"an application that has recovered":   {"app db-0 hangs", blocked, "app db-0 serves"},
		"a hang that has ended unseen":        {"app db-0 has no readiness probe", "app db-0 hangs", blocked + "; app db-0 serves"},
		"an application that has once hung":   {"app db-0 has no readiness probe", "app db-0 hangs", "app db-0 serves", blocked},
	}
	for name, steps := range histories {
		for _, witnesses := range []string{"0 witnesses watch", "3 witnesses watch"} {
			for _, fault := range []string{"kubelet dies", "kubelet freezes", "host loses the API", "kubelet freezes; leader changes"} {
				inBubble(t, name+"/"+witnesses+"/"+fault, func(t *testing.T) {
					s := twice{t, newRun(reconcilers.Start(t.Context()), "b1").Story}
					s.OnRound = func(r scenario.Round) {
						var status v1alpha1.HostIncidentStatus
						report.UpdateStatus(&status, &r.Decision, func(evidence.Instant) time.Time { return world.Epoch })
						harms := slices.ContainsFunc(r.Done, func(a plan.Action) bool { return a.Kind == plan.SwitchOff || a.Kind == plan.AllowEviction })
						if harms || strings.Contains(status.Next, "is switched off") {
							t.Fatalf("at %s Holdfast does %v, and says: %s", s.Clock(), r.Done, status.Next)
						}
					}
					s.play(setUp+witnesses, world.WarmUp)
					for _, step := range steps {
						s.play(step, 25*time.Second)
					}
					if _, held := s.play(fault, 2*time.Minute)[plan.ArmHold]; !held {
						t.Error("the pod is not held")
					}
				})
			}
		}
	}
}
