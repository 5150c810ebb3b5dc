// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"testing"
	"testing/synctest"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// reconcileFor calls Reconcile, which the stories pass by, whenever that has asked for it. No event helps. It returns how often the
// incidents were listed.
func (p *process) reconcileFor(span time.Duration) (readings int) {
	clear(p.store.requests)
	for end := p.Now + span; p.Now < end; {
		var result ctrl.Result
		p.watch()
		p.reconciled = make(chan struct{})
		p.run(func() {
			defer close(p.reconciled)
			result, _ = p.incidents.Reconcile(p.ctx, ctrl.Request{NamespacedName: client.ObjectKey{Name: p.Host.Name}}) // it never fails
		})
		for range max(1, result.RequeueAfter/world.Tick) {
			p.simulation.Step(world.Tick)
		}
	}
	return p.store.requests["read HostIncident"]
}

// awaitReading returns just after a live reading, so that the next is far off.
func (p *process) awaitReading() {
	for read := false; !read; {
		read = p.reconcileFor(time.Second) > 0
	}
}

func atRest(t *testing.T, cluster, fault string) (s *slowStory, leader *process) {
	t.Helper()
	s = &slowStory{t: t, Story: story.New(func(sim *scenario.Simulation, before scenario.Manager) scenario.Manager {
		leader = Start(t.Context())(sim, before).(*process)
		return leader
	}, "node-3", "b1")}
	s.setUp(cluster)
	s.mustExecute(fault)
	s.run(2 * time.Minute)
	return s, leader
}

// Each change ends the rest by the next reading of the device, and the incident then goes on.
func TestIncidentThatWaitsRestsUntilSomethingChanges(t *testing.T) {
	for _, c := range []struct{ cluster, fault, change string }{
		{"device ipmi; policy approval=Manual", "host hangs", "host loses power"},
		{"device ipmi; policy approval=Manual", "host hangs", "human approves"},
		{"host is an instance of gce", "host hangs", "machine is destroyed"},
		{"3 witnesses watch", "host hangs", "host thaws"},
		{"policy minimumProof=Attested", "host loses power", "human attests the death of boot b1 for 1h"},
		{"device ipmi", "kubelet dies", "kubelet returns"},
		{"device ipmi", "kubelet dies", "host loses power"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, leader := atRest(t, "app db-0; "+c.cluster, c.fault)
			if readings := leader.reconcileFor(5 * time.Minute); readings > 10 {
				t.Errorf("%v: %d readings in five minutes", c, readings)
			}
			leader.awaitReading()
			before := s.Incidents[0].Status.Step
			s.mustExecute(c.change)
			if leader.reconcileFor(30 * time.Second); s.Incidents[0].Status.Step == before {
				t.Errorf("%v: the incident stays at the step %s", c, before)
			}
		})
	}
}

func TestFalseOffShowsAfterALongRest(t *testing.T) {
	for sign, rest := range map[string]time.Duration{"host reaches the API": time.Hour, "host can be reached": 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s, leader := atRest(t, "app db-0; device ipmi", "host loses the API; host cannot be reached; device ipmi says Off; device ipmi ignores commands")
			readings, most := leader.reconcileFor(rest), int(rest/(30*time.Second))
			if step := s.OpenIncident().Status.Step; step != v1alpha1.StepResolved || readings > most || readings < most/2 {
				t.Fatalf("at the step %s, there were %d readings in %s", step, readings, rest)
			}
			leader.awaitReading()
			s.mustExecute(sign)
			if leader.reconcileFor(2*plan.MaxAgeSuspected) == 0 {
				t.Errorf("%s, and the rest goes on", sign)
			}
			if leader.reconcileFor(15 * time.Second); sign == "host reaches the API" && len(s.OpenIncident().Status.Distrusted) == 0 {
				t.Errorf("%s, and its device is still believed", sign)
			}
		})
	}
}

func TestNoRestProlongsAFailedReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, leader := atRest(t, withReplica+"; volumes have a single replica", "kubelet dies")
		s.mustExecute("replicas cannot be read")
		leader.awaitReading()
		if !s.Serves("shop/db-0") {
			t.Error("a failed list has taken the pod out of its Services")
		}
		if readings := leader.reconcileFor(10 * time.Second); readings < 2 {
			t.Errorf("%d readings have followed the first failure", readings)
		}
		leader.reconcileFor(plan.RestsAfter)
		if readings := leader.reconcileFor(5 * time.Minute); readings > 10 {
			t.Errorf("a lasting failure has cost %d readings in five minutes", readings)
		}
	})
}
