// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/seed"
)

var (
	sequences = flag.Uint64("sequences", 48, "how many random sequences TestLawsHoldOnACluster plays; a sixth of them with -short")
	stories   = flag.Bool("stories", false, "print the story of each sequence, also if it passes")
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	os.Exit(m.Run())
}

// sequence is a cluster, and what happens to it.
type sequence struct {
	// rooms has for each node how many pods fit on it.
	rooms []int
	// members counts the pods of the StatefulSet. A Deployment has one more.
	members      int
	readingTakes time.Duration
	// offLags is the reading with which an Off command takes effect. With zero it does so at once.
	offLags int
	steps   []step
}

type step struct {
	at     time.Duration
	node   string
	change change
}

func (s sequence) String() string {
	lines := []string{fmt.Sprintf("%d pods on nodes with room for %v, whose devices take %s to read, and %d readings to power off",
		s.members+1, s.rooms, s.readingTakes, s.offLags)}
	for _, step := range s.steps {
		lines = append(lines, fmt.Sprintf("%8s %s %s", step.at, step.node, step.change))
	}
	return strings.Join(lines, "\n  ")
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

// upTo returns whole seconds, up to one of the limits.
func upTo(random *rand.Rand, limits ...int) time.Duration {
	return time.Duration(random.IntN(oneOf(random, limits...)+1)) * time.Second
}

var faults = []change{losesPower, hangs, kubeletDies, isCutOff}

func draw(random *rand.Rand) sequence {
	if random.IntN(3) == 0 {
		return drawSecondFailure(random)
	}
	nodes := 3 + random.IntN(4)
	s := drawCluster(random, nodes)
	failing := min(2+random.IntN(2), nodes-1)
	var at time.Duration
	for _, i := range random.Perm(nodes - 1)[:failing] {
		s.steps = append(s.steps, drawCourse(random, step{at, nodeName(i + 1), oneOf(random, faults...)})...)
		at += upTo(random, 0, 30, 180, 600)
	}
	slices.SortStableFunc(s.steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return s
}

// drawSecondFailure has a node that stays away, and another that needs a fence. They are half of the cluster, so the first is most
// likely to be in the way. Among evenly drawn sequences, few are like that.
func drawSecondFailure(random *rand.Rand) sequence {
	s := drawCluster(random, 4)
	s.steps = []step{{0, "n2", breaks}, {0, "n2", oneOf(random, faults...)}}
	s.steps = append(s.steps, drawCourse(random, step{upTo(random, 600), "n3", oneOf(random, hangs, isCutOff)})...)
	return s
}

func drawCluster(random *rand.Rand, nodes int) sequence {
	s := sequence{members: max(2, nodes+oneOf(random, -2, 0, 1, 2)), rooms: make([]int, nodes), offLags: oneOf(random, 0, 4),
		readingTakes: oneOf(random, 20*time.Millisecond, 200*time.Millisecond, 800*time.Millisecond)}
	spare := oneOf(random, 0, 2, nodes, 2*nodes, 3*nodes)
	for place := range s.members + 1 + spare {
		s.rooms[place%nodes]++
	}
	return s
}

// drawCourse lets a fault stay, end, or come and go.
func drawCourse(random *rand.Rand, fault step) (steps []step) {
	ends := map[change]change{losesPower: getsPower, hangs: thaws, kubeletDies: kubeletReturns, isCutOff: isConnected}
	at := fault.at
	if random.IntN(4) == 0 {
		steps = append(steps, step{at, fault.node, breaks})
	}
	if fault.change == losesPower && random.IntN(4) == 0 {
		steps = append(steps, step{at, fault.node, isRefusedFor})
	}
	steps = append(steps, fault)
	for i := range oneOf(random, 0, 0, 0, 1, 2, 5) {
		at += time.Second + upTo(random, 20, 60, 180)
		steps = append(steps, step{at, fault.node, []change{ends[fault.change], fault.change}[i%2]})
	}
	return steps
}

// TestLawsHoldOnACluster plays faults on several nodes. The seed fixes them, but not the order in which the controllers' goroutines run.
func TestLawsHoldOnACluster(t *testing.T) {
	count := *sequences
	if testing.Short() {
		count /= 6
	}
	for i := range count {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed.Value(), i))
			s := draw(random)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("%s\nTo play it again: %s=%d go test ./test/model/cluster -run '%s$' -sequences %d", s, seed.Variable, seed.Value(), t.Name(), i+1)
				}
			})
			play(t, s, random)
		})
	}
}

// TestLawsHoldInRareSequences plays what the drawn sequences seldom or never have.
func TestLawsHoldInRareSequences(t *testing.T) {
	for name, steps := range map[string][]step{
		"refusals keep a dead node from its proof": {{0, "n2", isRefusedFor}, {0, "n2", deviceStutters}, {0, "n2", losesPower}},
		"a kubelet dies as another node reboots":   {{0, "n2", kubeletDies}, {0, "n3", losesPower}, {time.Second, "n3", getsPower}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, sequence{rooms: []int{3, 3, 3, 3}, members: 4, readingTakes: 200 * time.Millisecond, steps: steps}, rand.New(rand.NewPCG(1, 0)))
		})
	}
}

// play returns when every incident is over, resolved or blocked, and no machine has changed for three minutes.
func play(t *testing.T, s sequence, random *rand.Rand) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, s, random)
		defer w.StopManager()
		w.StartManager()
		w.run(30 * time.Second) // until the manager has heard every node and pod
		began := time.Now()
		for _, step := range s.steps {
			w.run(step.at - time.Since(began))
			w.befall(step.node, step.change)
		}
		for !w.hasSettled() {
			if time.Since(began) > 55*time.Minute {
				t.Fatalf("the cluster does not settle:\n  %s", w.Story())
			}
			w.run(10 * time.Second)
		}
		if *stories {
			t.Logf("%s\n  %s", s, w.Story())
		}
	})
}

func (w *world) hasSettled() bool {
	for _, h := range view(w, &v1alpha1.HostIncidentList{}).Items {
		isDone := h.Status.Step.Over() || h.Status.Step == v1alpha1.StepResolved
		if !isDone && !isBlocked(&h) {
			return false
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.changedAt) > 3*time.Minute
}
