// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "time"

// Loss is what an incident has taken from one app.
type Loss struct {
	// Pods are the names of its pods in the journal. EndedPods is true if others had ended before, which have no names there.
	Pods      []string
	EndedPods bool
	// ServedBefore is how many of its members were Ready and served. It is zero if that is not known.
	ServedBefore int
}

// Service counts the members of one of the incident's apps.
type Service struct {
	App string
	// Usual is how many were Ready and served before, as far as that is known, and Wanted how many have to now.
	Usual, Wanted int
	// Serving are those on other hosts that are Ready and serve. Unsure are Ready, and have no result of their probes yet.
	Serving, Unsure int
	// StoppedAt is since when a member has ended, or has waited for its start, by the API's objects. It may be zero.
	StoppedAt time.Time
}

// RecoveryWithin is how long an application that does not recover keeps its lost host waiting.
const RecoveryWithin = 5 * time.Minute

// Vacated reports whether the host's pods are released and its volumes detached, and their applications have either recovered or
// had RecoveryWithin for it. Nothing that concerns the host waits for them any longer.
func (s *Snapshot) Vacated() bool {
	j := &s.Journal
	overdue := j.Step == StepRecovering && j.StepFor >= RecoveryWithin
	return j.Step == StepResolved || overdue && s.Listed && len(s.Unreleased()) == 0
}
