// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// A derived probe that the application refuses is a wrong guess. The same probe of a user shows a failure.
func TestDerivedProbeThatNeverPassesCountsForNothing(t *testing.T) {
	for _, derived := range []bool{true, false} {
		source, clock := newFakeClock()
		b := NewProber(clock, func(string) {})
		b.Dial = wrongProtocol
		web := v1alpha1.Probe{Name: "web", HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt32(80)}, PeriodSeconds: 2, TimeoutSeconds: 20}
		b.SetTargets("shop/db", []Target{{App: "shop/db", UID: podUID, IP: "10.0.0.1", Derived: derived, Health: v1alpha1.Health{StartupSeconds: 10, Probes: []v1alpha1.Probe{web}}}})
		p, unfit := b.pods[podUID], false
		p.tally[web.Name] = &tally{}
		for range unfitAfter {
			if unfit {
				t.Fatal("the probe was given up early")
			}
			source.Step(2 * time.Second)
			unfit = b.probeOnce(t.Context(), p, web)
		}
		h, _ := b.Health(podUID)
		a, _ := b.App(podUID)
		if unfit != derived || h.Unproven != derived || (h.Serving == evidence.ServingNo) == derived || (a.Serving == evidence.ServingNo) == derived || len(h.NeverPassed) != 1 {
			t.Errorf("derived: %t, unfit: %t, health: %+v, evidence: %+v", derived, unfit, h, a)
		}
		p.observe(web, result{}, clock.Instant())
		if h, _ := b.Health(podUID); p.unfit(clock.Instant()) || h.Unproven || h.Serving != evidence.ServingYes {
			t.Errorf("derived: %t, after it has passed: %+v", derived, h)
		}
	}
}

func TestHTTPProbeSendsItsHeaders(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "files.example.com" || r.UserAgent() != "a: b" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer s.Close()
	for headers, passes := range map[*[]v1alpha1.HTTPHeader]bool{
		nil: false,
		{{Name: "host", Value: "files.example.com"}, {Name: "User-Agent", Value: "a: b"}}: true,
	} {
		web := v1alpha1.Probe{HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt(portNumber(s.Listener)), HTTPHeaders: headers}, PeriodSeconds: 20}
		if got := ask(t.Context(), dial, web, Target{IP: "127.0.0.1"}); (got.err == nil) != passes {
			t.Errorf("with the headers %v: %v", headers, got.err)
		}
	}
}
