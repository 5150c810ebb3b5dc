// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/permit"
)

const (
	// running is the duration of a phase that has not ended.
	running = -1
	// maxPhasesOfStep limits the phases that are kept of a host that flaps.
	maxPhasesOfStep = 9
)

// Step returns the incident's step. One that has never been written is Suspected.
func (j *Journal) Step() evidence.IncidentStep {
	return cmp.Or(steps.seen(j.status.Step), evidence.StepSuspected)
}

// StepFor returns how long the incident has been at its step: by the observer's own clock if it has begun the step, else by
// the stored time.
func (j *Journal) StepFor(now Moment) time.Duration {
	phase := j.runningPhase()
	if phase == nil {
		return 0
	}
	if began, own := j.memory.Phases.Running(memory.Phase(phase.Name)); own {
		return now.Instant.Sub(began)
	}
	return now.since(phase.StartedAt)
}

func (j *Journal) runningPhase() *v1alpha1.Phase {
	return find(j.status.Phases, func(p *v1alpha1.Phase) bool { return p.DurationMillis <= running })
}

// Advance moves the incident to a step, and ends the phase of the step before. Only [Journal.End] reaches a final step.
func (j *Journal) Advance(to evidence.IncidentStep, now Moment) {
	if !steps.stored(to).Over() {
		j.enter(to, now)
	}
}

// End closes or retires the incident, if the permit is for this one.
func (j *Journal) End(grant permit.IncidentEnd, final evidence.IncidentStep, now Moment) {
	if grant.Incident() == j.Name() {
		j.enter(final, now)
	}
}

func (j *Journal) enter(to evidence.IncidentStep, now Moment) {
	step := steps.stored(to)
	if j.status.Step == step {
		return
	}
	if phase := j.runningPhase(); phase != nil {
		phase.DurationMillis = j.StepFor(now).Milliseconds()
	}
	if j.status.Step = step; step.Over() {
		return
	}
	name := string(step)
	named := func(p v1alpha1.Phase) bool { return p.Name == name }
	for n := 2; n <= maxPhasesOfStep && slices.ContainsFunc(j.status.Phases, named); n++ {
		name = fmt.Sprintf("%s-%d", step, n)
	}
	// The new phase replaces the last one of its step if there is no room, because the step's time limit needs a phase.
	j.status.Phases = append(slices.DeleteFunc(j.status.Phases, named),
		v1alpha1.Phase{Name: name, StartedAt: *now.stamp(), DurationMillis: running})
	j.memory.Phases.Keep(func(p memory.Phase) bool { return string(p) != name }) // a write of this phase may have failed
	j.memory.Phases.Since(memory.Phase(name), now.Instant)
}
