// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"slices"
	"time"
)

// subject is all that a check gets: the facts, alone or with the method or the writer in question.
type subject interface {
	*Facts | MethodFacts | writerFacts
}

// check is one named reason not to do something. The comment on each check goes into docs/reference/names.md.
type check[S subject] struct {
	name CheckName
	// when reports whether the check refuses.
	when func(S) bool
	// next is the time until the next look after a refusal. Zero stands for nextHeld.
	next time.Duration
	// obstacle is what only a person can remove, if there is one. If it depends on the facts, obstacleOf returns it.
	obstacle   ObstacleKind
	obstacleOf func(S) ObstacleKind
}

// checks are asked in order.
type checks[S subject] []check[S]

// objection is the answer of a check that refuses.
type objection struct {
	by       CheckName
	next     time.Duration
	obstacle ObstacleKind
}

// ask returns the objection of the first check that refuses, or nil.
func (list checks[S]) ask(about S) *objection {
	for _, c := range list {
		if !c.when(about) {
			continue
		}
		no := &objection{by: c.name, next: cmp.Or(c.next, nextHeld), obstacle: c.obstacle}
		if c.obstacleOf != nil {
			no.obstacle = c.obstacleOf(about)
		}
		return no
	}
	return nil
}

// except returns the list without the checks of these names.
func (list checks[S]) except(names ...CheckName) checks[S] {
	return slices.DeleteFunc(slices.Clone(list), func(c check[S]) bool { return slices.Contains(names, c.name) })
}

func (list checks[S]) names() (names []CheckName) {
	for _, c := range list {
		names = append(names, c.name)
	}
	return names
}
