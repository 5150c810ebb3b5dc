// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

const later = evidence.Instant(time.Minute)

var denied = answer{refusal: &forecast.Refusal{Cause: forecast.Denied, By: "a policy"}}

// setPods gives the only app of a namespace that many pods.
func (s *schedule) setPods(namespace string, count int) {
	var targets []target
	for i := range count {
		targets = append(targets, target{write: forecast.DeletePod, namespace: namespace, name: fmt.Sprint(i)})
	}
	s.set(types.NamespacedName{Namespace: namespace}, targets, false, 0)
}

func TestLargeTenantStarvesNobody(t *testing.T) {
	s := newSchedule()
	s.setPods("large", 3000)
	s.setPods("small", 10)
	turns := map[string]int{}
	for range 20 {
		next := s.begin(later)
		turns[next.namespace]++
		s.end(next, answer{}, later)
	}
	if turns["small"] != 10 {
		t.Errorf("turns: %v, want half for each", turns)
	}
}

func TestSlowWebhookDelaysOnlyItsNamespace(t *testing.T) {
	s := newSchedule()
	s.setPods("slow", 5)
	s.begin(later)
	s.setPods("quick", 1)
	if second, third := s.begin(later), s.begin(later); second == nil || second.namespace != "quick" || third != nil {
		t.Errorf("beside a request without an answer began %+v and %+v", second, third)
	}
}

func TestRefusedWriteOvertakesTheBacklog(t *testing.T) {
	s := newSchedule()
	s.setPods("shop", 3000)
	refused := s.begin(later)
	s.end(refused, denied, later)
	for range 2 {
		s.end(s.begin(2*later), answer{}, 2*later)
	}
	if refused.refusal != nil {
		t.Error("the refusal has outlasted its cause by two turns")
	}
}

func TestAcceptedWriteRestsUntilAPolicyChanges(t *testing.T) {
	s := newSchedule()
	s.setPods("shop", 1)
	s.end(s.begin(later), answer{}, later)
	if s.setPods("shop", 1); s.begin(2*later) != nil {
		t.Fatal("the write was repeated after a minute")
	}
	if s.outdate(2 * later); s.begin(3*later) == nil {
		t.Error("the write was not repeated after a change")
	}
}

func TestAnswersInARow(t *testing.T) {
	fails, unclear := answer{refusal: &forecast.Refusal{Cause: forecast.WebhookFails}}, answer{unclear: true}
	for name, c := range map[string]struct {
		answers []answer
		refused bool
	}{
		"a timeout is no refusal":         {[]answer{unclear, unclear}, false},
		"a timeout ends no refusal":       {[]answer{denied, unclear}, true},
		"a webhook may fail now and then": {[]answer{fails, {}, fails}, false},
		"a webhook may not fail twice":    {[]answer{fails, fails}, true},
	} {
		s, tried := newSchedule(), &trial{}
		for _, got := range c.answers {
			s.end(tried, got, later)
		}
		if (tried.refusal != nil) != c.refused {
			t.Errorf("%s: the refusal is %v", name, tried.refusal)
		}
	}
}

func TestNothingIsKeptOfAnAppThatIsGone(t *testing.T) {
	s := newSchedule()
	s.setPods("shop", 3)
	underway := s.begin(later)
	s.setPods("shop", 0)
	if s.end(underway, denied, later); len(s.trials)+len(s.apps)+len(s.lanes) > 0 {
		t.Errorf("left: %+v", s)
	}
}
