// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/results"
	"github.com/holdfast-dev/holdfast/test/seed"
)

var (
	hostsFlag  = flag.String("hosts", "10", "numbers of agents, separated by commas: one run for each")
	lossFlag   = flag.String("loss", "0,0.05", "shares of lost packets, separated by commas: one row for each")
	seedsFlag  = flag.String("seeds", fmt.Sprint(seed.Value()), "seeds for packet loss and for the choice of lost hosts, separated by commas: one run for each")
	restFlag   = flag.Duration("rest", 20*time.Second, "duration of the measurement without lost hosts")
	singleFlag = flag.Int("single", 3, "how many hosts are lost one after the other")
	groupsFlag = flag.Int("groups", 1, "how many times a hundredth of all hosts, and at least two, is lost at once")
	outFlag    = flag.String("out", "", "table to append rows to; runs that have a row of this commit are skipped")
)

// TestClusterNoticesLostHosts runs the plans that its flags select, and adds rows to the table of -out.
func TestClusterNoticesLostHosts(t *testing.T) {
	commit, done := table(t)
	for _, hosts := range numbers(t, *hostsFlag) {
		if hosts < minHosts {
			t.Fatalf("-hosts %d: give at least %d, so that hosts can be lost whose agents the manager does not ask", hosts, minHosts)
		}
		var plans []plan
		for _, seed := range numbers(t, *seedsFlag) {
			for _, share := range strings.Split(*lossFlag, ",") {
				loss, err := strconv.ParseFloat(share, 64)
				if err != nil || loss < 0 || loss >= 1 {
					t.Fatalf("-loss %q: give shares from 0 to 1, separated by commas", *lossFlag)
				}
				p := plan{commit: commit, seed: uint64(seed), hosts: hosts, loss: loss, rest: *restFlag, single: *singleFlag, groups: *groupsFlag} //nolint:gosec // positive
				if !slices.ContainsFunc(done, func(line []string) bool { return slices.Equal(line[:keyCells], p.key()) }) {
					plans = append(plans, p)
				}
			}
		}
		if len(plans) > 0 {
			t.Run(fmt.Sprintf("%d hosts", hosts), func(t *testing.T) { runPlans(t, plans) })
		}
	}
}

// minHosts is the least number of hosts: those whose agents the manager asks, two that are lost at once, and one more.
const minHosts = askedAgents + 3

// table returns the current commit and the rows that the table already has.
func table(t *testing.T) (commit string, done [][]string) {
	if *outFlag == "" {
		return "", nil
	}
	commit, err := results.Commit("../../..")
	if err != nil {
		t.Fatal(err)
	}
	if done, err = results.Read(*outFlag); err != nil {
		t.Fatal(err)
	}
	return commit, done
}

func numbers(t *testing.T, list string) (out []int) {
	for _, text := range strings.Split(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			t.Fatalf("%q: give whole numbers, separated by commas", list)
		}
		out = append(out, n)
	}
	return out
}

// runPlans runs all plans for one number of hosts with the same cluster.
func runPlans(t *testing.T, plans []plan) {
	defer debug.FreeOSMemory()
	dir, began := t.TempDir(), time.Now()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		c, err := startCluster(plans[0].hosts, dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%d agents know each other after %s", plans[0].hosts, time.Since(start))
		for _, p := range plans {
			f, err := c.measure(p)
			if err != nil {
				t.Error(err)
				break
			}
			t.Log(f)
			checkFigures(t, f)
			if *outFlag != "" {
				if err := results.Append(*outFlag, header, f.cells()); err != nil {
					t.Error(err)
				}
			}
		}
		if err := c.close(); err != nil {
			t.Error(err)
		}
	})
	t.Logf("it took %.0f s", time.Since(began).Seconds())
}

// checkFigures checks the documented bounds. With ten hosts a lost host is probed within 4.5 s, given up after another
// half a second, and considered dead at most 3 s later. Each factor of ten in the number of hosts adds up to 2 s.
func checkFigures(t *testing.T, f figures) {
	t.Helper()
	within := 8 * time.Second
	for n := f.hosts; n > 10; n /= 10 {
		within += 2 * time.Second
	}
	switch {
	case f.deaths > 0:
		t.Errorf("live hosts were considered dead %d times", f.deaths)
	case f.unnoticed > 0:
		t.Errorf("%d times an agent had not noticed a loss after %s", f.unnoticed, noticeTimeout)
	case len(f.single.last) != f.plan.single || len(f.several.last) != f.groups*f.groupSize():
		t.Errorf("%d and %d losses were measured, of %d and %dx%d", len(f.single.last), len(f.several.last), f.plan.single, f.groups, f.groupSize())
	case len(f.single.last) > 0 && slices.Max(f.single.last) > within:
		t.Errorf("the last agent noticed a loss after %s, want at most %s", slices.Max(f.single.last), within)
	case f.dropped > 0:
		t.Errorf("%d packets were dropped by full buffers", f.dropped)
	}
}
