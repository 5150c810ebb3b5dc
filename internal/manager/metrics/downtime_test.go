// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestEachSecondOfDowntimeIsCountedOnce(t *testing.T) {
	c := collector(t)
	up := &v1alpha1.GuardedStatefulApp{}
	downSince := func(second time.Duration) *v1alpha1.GuardedStatefulApp {
		return &v1alpha1.GuardedStatefulApp{Status: v1alpha1.GuardedStatefulAppStatus{DownSince: new(metav1.NewMicroTime(now.Add(second * time.Second)))}}
	}
	if counted := c.countDowntime(downSince(-100)); counted != 0 {
		t.Errorf("a standby has counted %s", counted)
	}
	startLeading(t, c)
	for _, step := range []struct {
		what          string
		second, want  time.Duration
		before, after *v1alpha1.GuardedStatefulApp
	}{
		{"the time before this leader", 10, 10, downSince(-100), downSince(-100)},
		{"the end of an outage", 15, 15, downSince(-100), up},
		{"an app that serves", 60, 15, up, up},
		{"an outage that is noticed late", 70, 20, up, downSince(65)},
	} {
		c.clock.(*clocktesting.FakePassiveClock).SetTime(now.Add(step.second * time.Second))
		c.Downtimes().OnUpdate(step.before, step.after)
		if counted := c.countDowntime(step.after); counted != step.want*time.Second {
			t.Errorf("after %s, the counter has %s, want %d s", step.what, counted, step.want)
		}
	}
}
