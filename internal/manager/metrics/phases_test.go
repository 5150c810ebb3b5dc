// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func incident(phases ...v1alpha1.Phase) *v1alpha1.HostIncident {
	return &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Phases: phases}}
}

// counted returns the number of counted phases.
func counted(t *testing.T, c *Collector) uint64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(c.phases)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	n := uint64(0)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			n += m.GetHistogram().GetSampleCount()
		}
	}
	return n
}

func TestPhasesAreCountedOnceWhenTheyEnd(t *testing.T) {
	running, ended := v1alpha1.Phase{Name: "Suspected", DurationMillis: -1}, v1alpha1.Phase{Name: "Suspected", DurationMillis: 700}
	c := collector(t)
	events := c.Phases()
	want := func(when string, n uint64) {
		t.Helper()
		if got := counted(t, c); got != n {
			t.Errorf("%s: %d phases counted, want %d", when, got, n)
		}
	}
	events.OnUpdate(incident(running), incident(ended))
	want("on a standby", 0)
	startLeading(t, c)
	events.OnAdd(incident(ended), true)
	want("at the start of the process", 0)
	events.OnUpdate(incident(), incident(running))
	want("while the phase runs", 0)
	events.OnUpdate(incident(running), incident(ended))
	want("at its end", 1)
	events.OnUpdate(incident(ended), incident(ended, v1alpha1.Phase{Name: "Holding", DurationMillis: -1}))
	want("after its end", 1)
	events.OnAdd(incident(ended), false)
	want("for an incident that the watch had missed", 2)
}
