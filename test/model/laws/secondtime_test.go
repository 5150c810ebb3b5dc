// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// TestSecondTimeIsLikeTheFirst plays a fault, the recovery and the same fault again. Whatever Holdfast has learnt of the node
// meanwhile, it must do the same, at about the same time.
func TestSecondTimeIsLikeTheFirst(t *testing.T) {
	t.Parallel()
	const watchdog = "host has a watchdog that is no longer fed after 90s and resets after 60s"
	setUps := map[string]string{
		"a device":      "device ipmi",
		"witnesses":     "device ipmi; 2 witnesses watch",
		"a closed port": "device ipmi; firewall drops port 10250",
		"a detach":      "profile detaches volumes of driver csi.example.org; policy minimumProof=Detached",
		"a ban":         "profile bans the host as a fence; policy minimumProof=Detached; 2 witnesses watch",
		"a watchdog":    "policy minimumProof=SelfFenced; 2 witnesses watch; " + watchdog,
	}
	recoveries := map[string]string{
		"kubelet dies":               "kubelet returns",
		"kubelet's connection hangs": "kubelet's connection goes on",
		"runtime dies":               "runtime returns",
		"host loses the API":         "host reaches the API",
		"host cannot be reached":     "host can be reached",
		"userspace freezes":          "host reboots",
		"host hangs":                 "host reboots",
		"host loses power":           "host reboots",

		"kubelet dies; manager loses its routes":                    "kubelet returns; manager has its routes again",
		"kubelet dies; another node takes the host's address":       "kubelet returns; host gets its address back",
		"host hangs; another node takes the host's address":         "host reboots; host gets its address back",
		"host hangs; router loses its route to the host":            "host reboots; router has its route again",
		"host shuts down in order, and its kubelet does not say so": "host reboots",
	}
	for name, setUp := range setUps {
		for fault, recovery := range recoveries {
			if seed.LeftOutIfShort(name + fault) {
				continue
			}
			inBubble(t, name+"/"+fault, func(t *testing.T) {
				s := twice{t, story.New(reconcilers.Start(t.Context()), "node-3", "b1")}
				s.play("app db-0; budget 0 of 5 is spent; "+setUp, world.WarmUp)
				first := s.play(fault, 5*time.Minute)
				s.play(recovery, 3*time.Minute)
				if name == "a ban" {
					s.play("storage has a blocklist", world.Tick) // this records the address for the new boot
				}
				if len(s.Pods) == 0 {
					s.play("app db-1 appears", world.WarmUp)
				}
				second := s.play(fault, 5*time.Minute)
				aboutAsLate := func(a, b time.Duration) bool { return (a - b).Abs() <= world.RenewEvery }
				if !maps.EqualFunc(first, second, aboutAsLate) || len(s.Violations) > 0 {
					t.Errorf("first %v, and then %v; violations: %v; %s", first, second, s.Violations, s.Last.Advice().Request())
				}
			})
		}
	}
}

var compared = []plan.Kind{plan.ArmHold, plan.DisarmHold, plan.PinEndpoint, plan.KeepServing, plan.StopServing, plan.Distrust,
	plan.SwitchOff, plan.RecordProof, plan.TaintOutOfService, plan.DeletePod, plan.ResetConnections, plan.SwitchOn, plan.Untaint}

type twice struct {
	t *testing.T
	*story.Story
}

// play returns when each kind of action was first taken after the sentences.
func (s twice) play(sentences string, span time.Duration) map[plan.Kind]time.Duration {
	s.t.Helper()
	if err := s.Execute(strings.Split(sentences, "; ")...); err != nil {
		s.t.Fatal(err)
	}
	taken := map[plan.Kind]time.Duration{}
	began := s.Now
	s.Watch(span, func(_ time.Duration, r scenario.Round) bool {
		for _, action := range r.Done {
			if _, before := taken[action.Kind]; !before && slices.Contains(compared, action.Kind) {
				taken[action.Kind] = s.Now - began
			}
		}
		return false
	})
	return taken
}
