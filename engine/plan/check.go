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
	*facts | methodFacts | writerFacts
}

// check is one named reason not to do something. The comment on each check goes into docs/reference/names.md.
type check[S subject] struct {
	name CheckName
	// when returns why the check refuses, if it does.
	when func(S) (because string, refuses bool)
	// next is the time until the next look after a refusal. Zero stands for nextHeld.
	next time.Duration
	// help, if set, says how a human can lift the refusal. It returns the zero block if none is needed.
	help func(S) block
}

// checks are asked in order.
type checks[S subject] []check[S]

// objection is the answer of a check that refuses.
type objection struct {
	by      CheckName
	because string
	next    time.Duration
	block   block
}

// ask returns the objection of the first check that refuses, or nil.
func (list checks[S]) ask(about S) *objection {
	for _, c := range list {
		because, refuses := c.when(about)
		if !refuses {
			continue
		}
		no := &objection{by: c.name, because: because, next: cmp.Or(c.next, nextHeld)}
		if c.help != nil {
			no.block = c.help(about)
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
