// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// Surroundings is what a journal is read against.
type Surroundings struct {
	Methods   Methods
	Incidents Incidents
	// Unsent is a command that the caller has journalled and is about to send. It is left out, so that the plan which led to
	// it can be made again.
	Unsent memory.Command
}

// Evidence returns the journal with what this observer knows about it. The caller adds the expected pods.
func (j *Journal) Evidence(around Surroundings, now Moment) evidence.Journal {
	boot := j.incident.Spec.BootID
	out := evidence.Journal{
		Name: j.Name(), Step: j.Step(), StepFor: j.StepFor(now), OpenFor: now.Instant.Sub(j.memory.KnownSince),
		Distrusted: j.distrusted(around.Methods), PowerBack: j.powerBack(around, now.Instant), Pods: len(j.status.Pods),
		Reports: j.reports(around, now), Reboot: j.reboot(around, now), Age: now.since(j.incident.CreationTimestamp),
		Approved: boot != "" && j.incident.Annotations[v1alpha1.AnnotationApproved] == boot,
	}
	j.addProof(&out, now.Instant)
	for _, a := range j.status.Attempts {
		if memory.Command(a.ID) != around.Unsent {
			out.Attempts = append(out.Attempts, j.attemptEvidence(a, around.Methods, now.Instant))
		}
	}
	out.PodsKnown, out.Comebacks = true, map[string]int{}
	for _, p := range j.status.Pods {
		for _, volume := range p.Volumes {
			out.HeldMounts = append(out.HeldMounts, evidence.Mount{Pod: p.UID, Volume: volume})
		}
		if p.ReleasedAt == nil {
			out.UnreleasedPods = append(out.UnreleasedPods, p.UID)
		} else if len(p.Addresses) == 0 {
			out.Comebacks[AppOf(p)]++
		}
	}
	if at := j.status.ShutdownAnnouncedAt; at != nil {
		out.Shutdown = evidence.Shutdown{Announced: true, Ago: now.since(*at)}
	}
	if at := j.status.SleepAnnouncedAt; at != nil {
		out.Sleep = evidence.Shutdown{Announced: true, Ago: now.since(*at)}
	}
	if since := j.status.WritesUnwatchedSince; since != nil {
		out.UnwatchedSince = since.Time
	}
	return out
}
