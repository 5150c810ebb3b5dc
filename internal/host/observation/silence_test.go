// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestSilence plays the results of two probes, one a second.
func TestSilence(t *testing.T) {
	fails := errors.New("no answer")
	passes := result{said: wire.ServerAnswer{State: wire.ServerAnswers}}
	connects := result{said: wire.ServerAnswer{State: wire.ServerAnswers, Code: wire.CodeTCP}}
	recovers := result{wire.ServerAnswer{State: wire.ServerRecovering, Code: "57P03"}, fails}
	silent, closed := result{wire.ServerAnswer{State: wire.ServerSilent}, fails}, result{wire.ServerAnswer{State: wire.ServerClosed}, fails}
	notAsked := result{err: fails}
	type step struct {
		probe string
		got   result
	}
	for name, c := range map[string]struct {
		steps []step
		want  Silence
		worst string
	}{
		"never asked":                       {nil, Silence{}, ""},
		"it answers":                        {[]step{{"a", silent}, {"a", passes}}, Silence{}, "Answers"},
		"it hangs":                          {[]step{{"a", passes}, {"a", silent}, {"a", silent}}, Silence{true, 1, true}, "Silent"},
		"it hung twice":                     {[]step{{"a", passes}, {"a", silent}, {"a", passes}, {"a", silent}}, Silence{true, 3, true}, "Silent"},
		"it recovers again":                 {[]step{{"a", passes}, {"a", recovers}, {"a", silent}}, Silence{true, 2, false}, "Silent"},
		"it has never answered":             {[]step{{"a", silent}, {"a", silent}}, Silence{true, 0, false}, "Silent"},
		"it has only recovered":             {[]step{{"a", recovers}, {"a", silent}}, Silence{true, 1, false}, "Silent"},
		"only a kernel has answered":        {[]step{{"a", connects}, {"a", silent}}, Silence{true, 1, false}, "Silent"},
		"the process ended in between":      {[]step{{"a", passes}, {"a", closed}, {"a", silent}}, Silence{true, 2, false}, "Silent"},
		"not asked in between":              {[]step{{"a", passes}, {"a", silent}, {"a", notAsked}, {"a", silent}}, Silence{true, 3, true}, "Silent"},
		"another probe is answered":         {[]step{{"a", passes}, {"b", passes}, {"a", silent}, {"b", passes}}, Silence{true, 2, true}, "Silent"},
		"two hang":                          {[]step{{"a", passes}, {"b", passes}, {"b", silent}, {"a", silent}}, Silence{true, 2, true}, "Silent"},
		"one hangs, one has never answered": {[]step{{"b", silent}, {"a", passes}, {"a", silent}}, Silence{true, 2, true}, "Silent"},
		"one recovers":                      {[]step{{"a", recovers}, {"b", passes}}, Silence{}, "Recovering 57P03"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &podProbes{tally: map[string]*tally{"a": {}, "b": {}}, target: Target{Health: v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "a"}, {Name: "b"}}}}}
			for at, s := range c.steps {
				p.observe(v1alpha1.Probe{Name: s.probe}, s.got, evidence.Instant(at))
			}
			if got := p.silence(); got != c.want {
				t.Errorf("%+v, want %+v", got, c.want)
			}
			if got := p.worst().said.Summary(); got != c.worst {
				t.Errorf("the worst answer is %q, want %q", got, c.worst)
			}
		})
	}
}

// TestHealthTellsSilence: the silence begins with the first request without an answer, and a restart of the container
// begins it anew.
func TestHealthTellsSilence(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 1))
	firstResult(t, r)
	r.fail(&net.OpError{Op: "dial", Err: syscall.ETIMEDOUT})
	for range 3 {
		r.round(t)
	}
	h, _ := r.prober.Health(podUID)
	if h.Silence != (Silence{Silent: true, Since: at(1)}) || h.Answer.Summary() != "Silent NoConnection" {
		t.Errorf("after 3 s: %+v, %s", h.Silence, h.Answer.Summary())
	}
	target := r.prober.pods[podUID].target
	target.Uptime = 0
	r.prober.SetTargets("shop/db", []Target{target})
	r.round(t)
	if h, _ := r.prober.Health(podUID); h.Silence.Since != at(4) {
		t.Errorf("after a restart: %+v", h.Silence)
	}
}

func TestSilentWithCountsAppsThatJustRecovered(t *testing.T) {
	r := newProberFixture(t, 1, sql(1, 1))
	firstResult(t, r)
	timeout := &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED} // any answer ends a silence
	for _, step := range []struct {
		what          string
		err           error
		seconds, want int
	}{
		{"one probe is late", timeout, 1, 1},
		{"the next is answered", refused, 1, 0},
		{"it is silent", timeout, 6, 1},
		{"it has just answered again", refused, 2, 1},
		{"it has answered for a while", refused, 5, 0},
	} {
		r.fail(step.err)
		for range step.seconds {
			r.round(t)
		}
		if got := r.prober.SilentWith("shop/other", at(1), 5*time.Second); len(got) != step.want {
			t.Errorf("%s: %v, want %d apps", step.what, got, step.want)
		}
	}
}
