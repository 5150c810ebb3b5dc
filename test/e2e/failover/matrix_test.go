// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// The numbered cases run in two ways. Every test run has a fast selection of them, on a lab with fast timings. `make
// e2e` runs all of them with the timings of Kubernetes, and adds a row for every variant to docs/results/e2e/rows.csv.
var (
	full        = flag.Bool("full", false, "run every variant of the numbered cases, and record a row for each")
	timingsFlag = flag.String("timings", "", "of the lab: default, which are those of Kubernetes, or fast; empty means default in a full run")
	site        = flag.String("site", string(lab.PlainSite), "of the lab: plain or hardened")
	kubernetes  = flag.String("kubernetes", "", "version of the lab's Kubernetes, such as 1.35; empty means the newest, or that of the lab that is up")
	cases       = flag.String("cases", "", "numbered cases to run, separated by commas; a case can be limited to variants that begin with a text, as in 3/killed; empty means all")
	withAgents  = flag.Bool("agents", false, "load the image of the witness agents, as a full run does")
	seed        = flag.Uint64("seed", 1, "seed for the moments of faults in a full run")
)

// variant is one variant of a numbered case.
type variant struct {
	name string
	// fast adds it to the fast selection.
	fast bool
	run  func(*testing.T)
}

// runCase runs the selected variants of a numbered case. A full run skips a variant that already has a passed row of
// this commit and seed.
func runCase(t *testing.T, number int, variants ...variant) {
	t.Helper()
	for _, v := range variants {
		if !*full && !v.fast || !selected(number, v.name) {
			continue
		}
		if !*full {
			t.Run(v.name, v.run)
			continue
		}
		r := resultRow{number: number, variant: v.name}
		if done, err := r.passed(); err != nil {
			t.Fatal(err)
		} else if done {
			t.Logf("case %d, %s: %s has a row of this commit that passed", number, v.name, r.path())
			continue
		}
		begin := time.Now()
		ok := t.Run(v.name, v.run)
		if err := r.append(ok, time.Since(begin)); err != nil {
			t.Error(err)
		}
	}
}

func selected(number int, variant string) bool {
	if *cases == "" {
		return true
	}
	return slices.ContainsFunc(strings.Split(*cases, ","), func(c string) bool {
		n, beginning, _ := strings.Cut(c, "/")
		return n == strconv.Itoa(number) && strings.HasPrefix(variant, beginning)
	})
}

// timings returns the timings of the lab to create.
func timings() lab.Timings {
	switch {
	case *timingsFlag != "":
		return lab.Timings(*timingsFlag)
	case *full:
		return lab.DefaultTimings
	default:
		return lab.FastTimings
	}
}

// byTimings returns the duration for the current timings.
func byTimings(fast, byDefault time.Duration) time.Duration {
	if timings() == lab.DefaultTimings {
		return byDefault
	}
	return fast
}

// waitRandomPhase waits for a random part of the kubelet's renewal interval, so that faults occur at any phase of the
// cluster's periods. The seed determines it. With the fast selection it does not wait.
func (s *scenario) waitRandomPhase() {
	if !*full {
		return
	}
	drawn := rand.New(rand.NewPCG(*seed, uint64(len(rows)))) //nolint:gosec // not security-relevant
	wait := time.NewTimer(time.Duration(drawn.Int64N(int64(10 * time.Second))))
	defer wait.Stop()
	select {
	case <-wait.C:
	case <-s.ctx.Done():
	}
}

// resultRow is the row of a variant in the table of results.
type resultRow struct {
	number  int
	variant string
}

var header = slices.Concat([]string{"commit", "seed", "case", "variant", "timings", "outcome", "took"}, timeColumns, []string{"site"})

func (resultRow) path() string {
	return "../../../docs/results/e2e/rows.csv"
}

// commit is the checkout's commit at the start of this process.
var commit = sync.OnceValues(func() (string, error) { return results.Commit("../../..") })

// passed reports whether the table has a passed row for this commit, seed, variant and site.
func (r resultRow) passed() (bool, error) {
	key, err := r.key()
	if err != nil {
		return false, err
	}
	lines, err := results.Read(r.path())
	want := append(key, "passed")
	return slices.ContainsFunc(lines, func(line []string) bool {
		return slices.Equal(line[:len(want)], want) && line[len(line)-1] == *site
	}), err
}

func (r resultRow) key() ([]string, error) {
	hash, err := commit()
	return []string{hash, strconv.FormatUint(*seed, 10), strconv.Itoa(r.number), r.variant, string(timings())}, err
}

// append adds the row, with the times that the last scenario measured.
func (r resultRow) append(passed bool, took time.Duration) error {
	line, err := r.key()
	if err != nil {
		return err
	}
	line = append(line, map[bool]string{true: "passed", false: "failed"}[passed], seconds(took))
	for _, c := range timeColumns {
		d, measured := lastTimes()[c]
		if !measured {
			line = append(line, "")
			continue
		}
		line = append(line, seconds(d))
	}
	return results.Append(r.path(), header, append(line, *site))
}

func lastTimes() map[string]time.Duration {
	if len(rows) == 0 {
		return nil
	}
	return rows[len(rows)-1].times
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', 3, 64) }
