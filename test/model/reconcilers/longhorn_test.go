// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

const withReplica = "app db-0 on driver driver.longhorn.io; device ipmi; host has a replica of its volumes"

// playOnLonghorn lets a fault last, and returns the story with the leader's store.
func playOnLonghorn(t *testing.T, cluster, fault string, lasts time.Duration) (s *slowStory, objects *store) {
	t.Helper()
	s = &slowStory{t: t, Story: story.New(func(sim *scenario.Simulation, before scenario.Manager) scenario.Manager {
		leader := Start(t.Context())(sim, before).(*process)
		objects = leader.store
		return leader
	}, "node-3", "b1")}
	s.setUp(cluster)
	s.mustExecute(fault)
	s.run(lasts)
	return s, objects
}

func TestIncidentKeepsSinceWhenWritesMayBeLost(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, fault string
		atRisk         bool
	}{
		"the wait runs out":       {withReplica, "host cannot be reached; host loses the API", true},
		"the power is lost":       {withReplica, "host loses power", false},
		"the fence comes in time": {withReplica + "; writes wait 30s for a replica", "host cannot be reached; host loses the API", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, objects := playOnLonghorn(t, c.cluster, c.fault, 7*time.Minute)
			s.mustExecute("host can be reached; host reaches the API; host is switched on by hand")
			s.run(time.Minute)
			status := s.Incidents[0].Status
			since, told := status.WritesAtRiskSince, slices.Contains(objects.toldApps, "WritesAtRisk")
			if status.Step != v1alpha1.StepClosed || (since != nil) != c.atRisk || told != c.atRisk {
				t.Fatalf("%s: at the step %s, writes are at risk since %v, and the app was told: %v", name, status.Step, since, told)
			}
			cut := s.Executed[len(s.Executed)-4].At
			if c.atRisk && (since.Sub(world.Epoch) > cut || since.Sub(world.Epoch) < cut-world.RenewEvery ||
				!strings.Contains(status.Next, since.Format(time.RFC3339))) {
				t.Errorf("%s: the cut was at %s, and the incident says %v: %s", name, world.Epoch.Add(cut), since, status.Next)
			}
		})
	}
}

func TestFailoverAfterAHoldSaysThatWritesWereNotWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := playOnLonghorn(t, withReplica, "kubelet dies", 2*time.Minute)
		lastReport := world.Epoch.Add(s.Host.Renewed)
		s.mustExecute("host loses power; leader changes")
		s.run(time.Minute)
		status := s.OpenIncident().Status
		if since := status.WritesAtRiskSince; status.Step != v1alpha1.StepResolved || since == nil || lastReport.Sub(since.Time).Abs() > time.Second {
			t.Errorf("at the step %s, writes are at risk since %v, and the kubelet last reported at %s", status.Step, since, lastReport)
		}
	})
}

func TestAttestingStepSaysWhichWritesAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := playOnLonghorn(t, withReplica+"; replicas on other hosts have failed", "host loses power", 11*time.Minute)
		steps := s.OpenIncident().Status.Steps
		if len(steps) != 2 || steps[0].Kind != "Boot" || !strings.Contains(steps[0].Command, "auto-salvage") || steps[1].Kind != "Attest" ||
			!strings.Contains(steps[1].Text, "writes since "+world.ReplicasFailedAt.Add(-time.Minute).Format(time.RFC3339)) {
			t.Errorf("the steps are %+v", steps)
		}
	})
}

func TestIncidentSaysThatTheBootHasSetAVolumeBack(t *testing.T) {
	for boot, setBack := range map[string]bool{"host reboots": true, "auto-salvage is off; host reboots": false} {
		synctest.Test(t, func(t *testing.T) {
			s, objects := playOnLonghorn(t, withReplica+"; replicas on other hosts have failed", "host loses power", time.Minute)
			s.mustExecute(boot)
			s.run(11 * time.Minute)
			status := s.Incidents[0].Status
			said := strings.Contains(status.Next, "back to an old replica, which may lack all writes since "+world.ReplicasFailedAt.Add(-time.Minute).Format(time.RFC3339))
			told := slices.Contains(objects.toldApps, "WritesAtRisk")
			if status.VolumeSetBack != setBack || said != setBack || told != setBack {
				t.Errorf("%s: set back %v, the app was told %v, and the incident says: %s", boot, status.VolumeSetBack, told, status.Next)
			}
			if status.Step != v1alpha1.StepClosed || len(status.StaleReplicas) > 0 {
				t.Errorf("%s: the incident is %s, and follows %v", boot, status.Step, status.StaleReplicas)
			}
		})
	}
}

func TestOnlyTheIncidentOfTheBootSaysThatAVolumeWasSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := playOnLonghorn(t, withReplica+"; replicas on other hosts have failed", "kubelet dies", 30*time.Second)
		for _, sentence := range []string{"kubelet returns", "host loses power", "host reboots"} {
			s.mustExecute(sentence)
			s.run(time.Minute)
		}
		var setBack []bool
		for _, h := range s.Incidents {
			setBack = append(setBack, h.Status.VolumeSetBack)
		}
		if !slices.Equal(setBack, []bool{false, true}) {
			t.Errorf("the incidents say that a volume was set back: %v", setBack)
		}
	})
}

func TestClusterWithoutLonghornAsksNothingOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, objects := playOnLonghorn(t, "app db-0; device ipmi", "host hangs", time.Minute)
		if n := objects.requests["read Replica"] + objects.requests["read Setting"]; n > 0 || objects.requests["read Node"] == 0 {
			t.Errorf("the requests are %v", objects.requests)
		}
	})
}
