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
	"github.com/holdfast-dev/holdfast/engine/scenario"
	"github.com/holdfast-dev/holdfast/engine/world"
	"github.com/holdfast-dev/holdfast/test/model/story"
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

func TestFalseOffShowsAfterALongRest(t *testing.T) {
	for sign, rest := range map[string]time.Duration{"host reaches the API": time.Hour, "host can be reached": 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var leader *process
			s := &slowStory{t: t, Story: story.New(func(sim *scenario.Simulation, before scenario.Manager) scenario.Manager {
				leader = Start(t.Context())(sim, before).(*process)
				return leader
			}, "node-3", "b1")}
			s.setUp("app db-0; device ipmi")
			s.mustExecute("host loses the API; host cannot be reached; device ipmi says Off; device ipmi ignores commands")
			s.run(2 * time.Minute)
			readings, most := leader.reconcileFor(rest), int(rest/(30*time.Second))
			if step := s.OpenIncident().Status.Step; step != v1alpha1.StepResolved || readings > most || readings < most/2 {
				t.Fatalf("at the step %s, there were %d readings in %s", step, readings, rest)
			}
			for read := false; !read; { // so that the next reading is far off
				read = leader.reconcileFor(time.Second) > 0
			}
			s.mustExecute(sign)
			if leader.reconcileFor(3*time.Second) == 0 {
				t.Errorf("%s, and the rest goes on", sign)
			}
			if leader.reconcileFor(15 * time.Second); sign == "host reaches the API" && len(s.OpenIncident().Status.Distrusted) == 0 {
				t.Errorf("%s, and its device is still believed", sign)
			}
		})
	}
}
