// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestPodProbesKeepStartOfFailure: the last answer of one probe does not change since when another probe fails.
func TestPodProbesKeepStartOfFailure(t *testing.T) {
	often, seldom := v1alpha1.Probe{Name: "often", FailureThreshold: 1}, v1alpha1.Probe{Name: "seldom", FailureThreshold: 1}
	p := &podProbes{tally: map[string]*tally{"often": {}, "seldom": {}}}
	fails := errors.New("no answer")
	for at, step := range []struct {
		probe v1alpha1.Probe
		err   error
	}{{often, nil}, {seldom, nil}, {often, fails}, {often, fails}, {often, fails}} {
		p.observe(step.probe, result{err: step.err}, evidence.Instant(10*(at+1)))
	}
	for name, c := range map[string]evidence.ProbeHistory{"passed": p.passed, "replied": p.replied} {
		if want := (evidence.ProbeHistory{HasAnswer: true, LastAnswer: 20, Failing: true, FailingSince: 30}); c != want {
			t.Errorf("%s is %+v, want %+v", name, c, want)
		}
	}
	p.observe(seldom, result{}, 60)
	if p.passed.Failing || p.passed.LastAnswer != 60 {
		t.Errorf("after one probe passed again: %+v", p.passed)
	}
}
