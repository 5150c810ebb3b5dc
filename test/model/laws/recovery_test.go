// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// A kubelet that shuts down in order ends its pods, so the incident finds only their volumes.
func TestRecoveredMeansThatClientsAreServed(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"host loses power", "host hangs", "host shuts down in order; 20s; host loses power"} {
		for _, obstacle := range []string{"volumes stay attached", "successors do not start; policy afterRelease=StayOff", "successors are never Ready"} {
			inBubble(t, fault+"/"+obstacle, func(t *testing.T) {
				c := &comparison{with: after(t, "device ipmi; "+obstacle+"; "+fault), recovered: map[string]bool{}, concerned: map[string][]string{}}
				w := c.with
				w.Watch(12*time.Minute, func(time.Duration, scenario.Round) bool { c.checkRecovery(); return c.broken != "" })
				status := &w.Incidents[0].Status
				if c.broken != "" {
					t.Fatal(c.broken)
				}
				if asks := meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionBlocked); asks == w.Serves("shop/db-0") {
					t.Errorf("at step %s, the incident asks for a person: %t. %s", status.Step, asks, status.Next)
				}
				w.tell(t, "successors can start; other hosts have room; volumes can be detached; 2m")
				if status = &w.Incidents[0].Status; !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionRecovered) {
					t.Errorf("at step %s, the application serves: %t. %s", status.Step, w.Serves("shop/db-0"), status.Next)
				}
			})
		}
	}
}

func TestAnAppThatDoesNotRecoverKeepsNoNodeWaiting(t *testing.T) {
	t.Parallel()
	for end, step := range map[string]v1alpha1.IncidentStep{
		"host loses power; 1m; Node is deleted": v1alpha1.StepRetired,
		"host hangs; 1m; device ipmi says Gone": v1alpha1.StepRetired,
		"host hangs":                            v1alpha1.StepRecovering,
	} {
		inBubble(t, end, func(t *testing.T) {
			w := after(t, "device ipmi; policy afterRelease=StayOff; successors are never Ready; "+end+"; 2m")
			if status := &w.Incidents[0].Status; status.Step != v1alpha1.StepRecovering || journal.Vacated(status, w.Moment().Wall) {
				t.Fatalf("the application has had no time, and the incident is at step %s", status.Step)
			}
			w.tell(t, "5m")
			status := &w.Incidents[0].Status
			if status.Step != step || !step.Over() && !journal.Vacated(status, w.Moment().Wall) {
				t.Errorf("the node still waits at step %s: %s", status.Step, status.Next)
			}
			if !meta.IsStatusConditionFalse(status.Conditions, v1alpha1.ConditionRecovered) || !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionBlocked) {
				t.Errorf("nobody is asked: %+v", status.Conditions)
			}
		})
	}
}

// The outage is compared with the time for which the world's clients got no answer.
func TestAnIncidentRemembers(t *testing.T) {
	t.Parallel()
	for story, want := range map[string]struct {
		cause   v1alpha1.IncidentCause
		outcome v1alpha1.IncidentOutcome
	}{
		"kubelet dies; 21m; kubelet returns":                               {v1alpha1.CauseKubeletDown, v1alpha1.OutcomeNodeReturned},
		"host loses power; 3m; host boots as b2":                           {v1alpha1.CausePowerLoss, v1alpha1.OutcomeFailedOver},
		"host hangs":                                                       {v1alpha1.CauseUnresponsive, v1alpha1.OutcomeFailedOver},
		"host hangs; 10s; leader changes":                                  {v1alpha1.CauseUnresponsive, v1alpha1.OutcomeFailedOver},
		"userspace freezes; 3m; host reboots":                              {v1alpha1.CauseHung, v1alpha1.OutcomeNodeReturned},
		"successors are never Ready; host hangs":                           {v1alpha1.CauseUnresponsive, v1alpha1.OutcomeNotRecovered},
		"successors are never Ready; host hangs; 4m; successors can start": {v1alpha1.CauseUnresponsive, v1alpha1.OutcomeFailedOver},
	} {
		inBubble(t, story, func(t *testing.T) {
			w := after(t, "device ipmi; 1s")
			var down time.Duration
			count := func(d time.Duration) {
				for end := w.Now + d; w.Now < end; {
					before, serves := w.Now, w.Serves("shop/db-0")
					if w.actFor(world.Tick); !serves {
						down += w.Now - before
					}
				}
			}
			for sentence := range strings.SplitSeq(story+"; 5m", "; ") {
				if d, err := time.ParseDuration(sentence); err == nil {
					count(d)
				} else {
					w.tell(t, sentence)
				}
			}
			status := w.Incidents[0].Status
			if !status.Step.Over() || status.Cause != want.cause || status.Outcome != want.outcome || len(status.Outages) != 1 {
				t.Fatalf("the incident is %s, with the cause %s, the outcome %s and the outages %+v", status.Step, status.Cause, status.Outcome, status.Outages)
			}
			o := status.Outages[0]
			told := time.Duration(o.DownMillis) * time.Millisecond
			if o.State == v1alpha1.OutageDown {
				told += w.Moment().Wall.Sub(o.Since.Time)
			}
			unknown := time.Duration(o.UnknownMillis) * time.Millisecond
			if told > down+3*time.Second || told+unknown < down-3*time.Second || unknown > 0 && !strings.Contains(story, "leader") {
				t.Errorf("clients got no answer for %s, and the incident says %s: %+v", down, told, o)
			}
		})
	}
}
