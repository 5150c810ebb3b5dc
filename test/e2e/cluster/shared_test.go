// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"testing"
)

// playedTest ends when the real test says so, and its failure is not the real one's.
type playedTest struct {
	testing.TB
	failed bool
	end    func()
}

func (p *playedTest) Failed() bool       { return p.failed }
func (p *playedTest) Cleanup(end func()) { p.end = end }

func TestSharedLabIsReplacedAfterAFailure(t *testing.T) {
	t.Setenv("HOLDFAST_LAB_HOME", t.TempDir())
	shared := Shared{LabName: "never-up"}
	labs := 0
	begin := func(when string, want int) *playedTest {
		test := &playedTest{TB: t}
		if err := shared.use(test, func(context.Context) error { labs++; return nil }); err != nil || labs != want {
			t.Fatalf("%s: %d labs were set up, want %d (%v)", when, labs, want, err)
		}
		return test
	}
	begin("at first", 1).end()
	parallel := begin("after a pass", 1)
	failing := begin("beside another test", 1)
	failing.failed = true
	failing.end()
	begin("after a failure, while a test still uses the lab", 1).end()
	parallel.end()
	begin("after a failure", 2).end()
	begin("after a pass on the new lab", 2).end()
}
