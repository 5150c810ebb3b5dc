// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"cmp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

const (
	// A write that was accepted is tried again after repeatAfter, and any other after retryAfter.
	repeatAfter, retryAfter = 5 * time.Minute, 30 * time.Second
	// settleTime lets every API server read a new policy, and lets a new app label its objects.
	settleTime = 5 * time.Second
)

// target is one write to one object. Only pods have a UID here, because their names are used again.
type target struct {
	write           forecast.Write
	namespace, name string
	uid             types.UID
}

// trial is what is known of a target.
type trial struct {
	target
	// apps counts those that need it. order is its place among the targets of the first of them.
	apps, order int
	dueAt       evidence.Instant
	tried       bool
	// suspect is true if the last answer was a refusal, or an earlier leader has found one for the app.
	suspect bool
	refusal *forecast.Refusal
}

// needs are the trials of one app.
type needs struct {
	trials []*trial
	// inherited is true until a refusal that an earlier leader has found could have been found again.
	inherited bool
}

// lane has the trials of one namespace, or those of all objects without one. It runs one at a time.
type lane struct {
	trials, lastTurn int
	busy             bool
}

// schedule decides which write is tried next.
type schedule struct {
	trials map[target]*trial
	apps   map[types.NamespacedName]needs
	lanes  map[string]*lane
	turn   int
}

func newSchedule() schedule {
	return schedule{trials: map[target]*trial{}, apps: map[types.NamespacedName]needs{}, lanes: map[string]*lane{}}
}

// set replaces the targets of an app. wasRefused is true if its status has a refusal. It returns needs.inherited.
func (s *schedule) set(app types.NamespacedName, targets []target, wasRefused bool, now evidence.Instant) bool {
	before, known := s.apps[app]
	after := needs{inherited: before.inherited || !known && wasRefused}
	for i, wanted := range targets {
		if s.trials[wanted] == nil {
			s.trials[wanted] = &trial{target: wanted, order: i, dueAt: now + evidence.Instant(settleTime)}
			s.lanes[wanted.namespace] = cmp.Or(s.lanes[wanted.namespace], &lane{})
			s.lanes[wanted.namespace].trials++
		}
		t := s.trials[wanted]
		t.apps, t.suspect = t.apps+1, t.suspect || after.inherited && !t.tried
		after.trials = append(after.trials, t)
	}
	for _, t := range before.trials {
		s.release(t)
	}
	after.inherited = after.inherited && slices.ContainsFunc(after.trials, func(t *trial) bool { return !t.tried })
	if s.apps[app] = after; len(targets) == 0 {
		delete(s.apps, app)
	}
	return after.inherited
}

// release forgets a trial when the last app stops needing it.
func (s *schedule) release(t *trial) {
	if t.apps--; t.apps > 0 {
		return
	}
	delete(s.trials, t.target)
	if s.lanes[t.namespace].trials--; s.lanes[t.namespace].trials == 0 {
		delete(s.lanes, t.namespace)
	}
}

// outdate makes every trial due soon. Those that are overdue keep their place.
func (s *schedule) outdate(now evidence.Instant) {
	for _, t := range s.trials {
		t.dueAt = min(t.dueAt, now+evidence.Instant(settleTime))
	}
}

// begin returns the trial whose turn it is, or nil. Suspects get every other turn, so that a finding ends soon after its cause
// and yet hides no other. Namespaces take turns, so that a large tenant does not starve a small one.
func (s *schedule) begin(now evidence.Instant) (next *trial) {
	var best []int64
	for _, t := range s.trials {
		its := s.lanes[t.namespace]
		if t.dueAt > now || its.busy {
			continue
		}
		outOfTurn := int64(0)
		if t.suspect != (s.turn%2 == 0) {
			outOfTurn = 1
		}
		if rank := []int64{outOfTurn, int64(its.lastTurn), int64(t.dueAt), int64(t.order)}; next == nil || slices.Compare(rank, best) < 0 {
			next, best = t, append(best[:0], rank...)
		}
	}
	if next != nil {
		s.turn++
		s.lanes[next.namespace].lastTurn, s.lanes[next.namespace].busy = s.turn, true
	}
	return next
}

// end frees the lane of a trial, and notes its answer.
func (s *schedule) end(t *trial, got answer, now evidence.Instant) (changed bool) {
	if its := s.lanes[t.namespace]; its != nil {
		its.busy = false
	}
	return t.note(got, now)
}

// note reports whether the trial's apps have something new to say after an answer. An unclear answer changes nothing. A webhook has
// to fail twice in a row, because each of its rollouts may cost a request.
func (t *trial) note(got answer, now evidence.Instant) (changed bool) {
	changed = t.suspect && !t.tried
	t.tried, t.dueAt = true, now+evidence.Instant(retryAfter)
	switch {
	case got.unclear:
	case got.refusal == nil:
		changed = changed || t.refusal != nil
		t.suspect, t.refusal, t.dueAt = false, nil, now+evidence.Instant(repeatAfter)
	case got.refusal.Cause == forecast.WebhookFails && !t.suspect:
		t.suspect = true
	default:
		changed = t.refusal == nil || *t.refusal != *got.refusal
		t.suspect, t.refusal = true, got.refusal
	}
	return changed
}
