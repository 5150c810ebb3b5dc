// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// Two of three hosts are a majority. One that is cut off is not, even after it considers the others dead.
func TestMajorityCountsDeadHosts(t *testing.T) {
	c := newCluster(t)
	a, b, third := c.startThree()
	ask := func(of *agent, timeout time.Duration) bool {
		ctx, done := context.WithTimeout(t.Context(), timeout)
		defer done()
		return of.ReachesMajority(ctx)
	}
	for _, one := range []*agent{a, b, third} {
		if !ask(one, waitLimit) {
			t.Errorf("%s hears all others, but has no majority", one.at)
		}
	}
	third.wire.cut.Store(true)
	if !ask(a, waitLimit) {
		t.Error("two of three hosts have no majority")
	}
	if ask(third, time.Second) {
		t.Error("one of three hosts has a majority")
	}
	c.await("it considers the others dead", func() bool {
		return third.sees("a", "a1", wire.StateDead) && third.sees("b", "b1", wire.StateDead)
	})
	if ask(third, time.Second) {
		t.Error("one host has a majority after it considers the others dead")
	}
}

// A host that has just started, alone or with one other, has no majority.
func TestMajorityNeedsThreeHosts(t *testing.T) {
	c := newCluster(t)
	a := c.start("a", "a1")
	if a.ReachesMajority(c.ctx) {
		t.Error("a host that knows no other has a majority")
	}
	c.putSeeds(a.at)
	b := c.start("b", "b1")
	c.await("both see each other", func() bool { return a.sees("b", "b1", wire.StateAlive) && b.sees("a", "a1", wire.StateAlive) })
	if a.ReachesMajority(c.ctx) {
		t.Error("a cluster of two has a majority")
	}
}
