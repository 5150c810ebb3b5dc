// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"flag"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/hack/part"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// The numbered cases run in three ways. make test-cluster has a selection of them, and make qualify all, on a lab with fast
// timings. make e2e runs all with the timings of Kubernetes, and checks the promised times.
var (
	full        = flag.Bool("full", false, "run every variant of the numbered cases")
	timed       = flag.Bool("timed", false, "check the promised times, which needs a quiet machine")
	timingsFlag = flag.String("timings", "", "of the lab: default, which are those of Kubernetes, or fast; empty means default in a full run")
	site        = flag.String("site", string(lab.PlainSite), "of the lab: plain or hardened")
	dualStack   = flag.Bool("dual-stack", false, "give the plain site IPv6 first, and IPv4 second")
	kubernetes  = flag.String("kubernetes", "", "version of the lab's Kubernetes, such as 1.35; empty means the newest, or that of the lab that is up")
	cases       = flag.String("cases", "", "numbered cases to run, separated by commas; a case can be limited to variants that begin with a text, as in 3/killed; empty means all")
	withAgents  = flag.Bool("agents", false, "load the image of the witness agents, as a full run does")
	seed        = flag.Uint64("seed", 1, "seed for the moments of faults in a full run")
	chosenPart  part.Part
)

// dealt counts the variants that -full and -cases have selected so far.
var dealt int

// variant is one variant of a numbered case.
type variant struct {
	name string
	// fast adds it to the fast selection.
	fast bool
	run  func(*testing.T)
}

// runCase runs the selected variants of a numbered case.
func runCase(t *testing.T, number int, variants ...variant) {
	t.Helper()
	played := 0
	for _, v := range variants {
		if !*full && !v.fast || !selected(number, v.name) {
			continue
		}
		if chosenPart.Has(dealt) {
			t.Run(v.name, v.run)
			played++
		}
		dealt++
	}
	t.Logf("%d of %d variants were selected", played, len(variants))
}

// matched has the selectors that have selected a variant.
var matched = map[string]bool{}

func selectors() []string { return strings.FieldsFunc(*cases, func(r rune) bool { return r == ',' }) }

func selected(number int, variant string) bool {
	found := len(selectors()) == 0
	for _, selector := range selectors() {
		n, beginning, _ := strings.Cut(strings.TrimSpace(selector), "/")
		if n == strconv.Itoa(number) && strings.HasPrefix(variant, beginning) {
			matched[selector], found = true, true
		}
	}
	return found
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
