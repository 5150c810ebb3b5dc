// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package leftovers checks that Holdfast writes its keys where they are needed, and takes them back. It runs the real controllers,
// with their watches and caches, on an API server in memory and in simulated time.
package leftovers

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/holdfast-dev/holdfast/test/seed"
)

var (
	sequences = flag.Int("sequences", 6, "how many random sequences TestNothingIsLeft plays")
	firstSeed = flag.Uint64("seed", seed.Value(), "the seed of the first sequence; the others count up from it")
)

// steps is the length of a sequence.
const steps = 50

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	if flag.Parse(); testing.Short() {
		*sequences = max(1, *sequences/3)
	}
	os.Exit(m.Run())
}

// TestNothingIsLeft plays random changes of a cluster while managers die. Once the controllers have settled, every key of
// Holdfast is accounted for, and everything that an app guards has its key. The seed fixes the changes, but not the order
// in which the controllers' goroutines run.
func TestNothingIsLeft(t *testing.T) {
	for i := range uint64(*sequences) {
		seed := *firstSeed + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { play(newWorld(t, rand.New(rand.NewPCG(seed, 0)))) })
		})
	}
}

// TestDeletedClaimsLeaveNothing keeps its manager and its apps. In a random sequence, a new manager or a deleted app often
// makes up for a missed deletion of a claim.
func TestDeletedClaimsLeaveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, rand.New(rand.NewPCG(1, 0)))
		defer w.StopManager()
		w.startWithApps()
		w.settle()
		for _, namespace := range namespaces {
			w.removeWorkload(namespace, statefulSet)
		}
		w.settle()
		for _, namespace := range namespaces {
			w.removeClaim(namespace, claimOf[statefulSet])
		}
		w.settle()
		w.check("without claims", (*census).checkAll)
	})
}

func (w *world) startWithApps() {
	w.StartManager()
	for range len(namespaces) * len(workloads) {
		w.createApp()
	}
}

func play(w *world) {
	defer w.StopManager()
	w.startWithApps()
	for range steps {
		w.step()
	}
	w.settle()
	w.check("while kubelets are down", (*census).checkHeldLists)
	w.Note("all kubelets return")
	clear(w.kubeletDown)
	w.settle()
	w.check("after the sequence", (*census).checkAll)
	w.deleteAllApps()
	w.settle()
	w.check("without apps", (*census).checkAll)
}

// settle gives a manager that does not die the time for all its regular looks, which are up to a minute apart.
func (w *world) settle() {
	if !w.Manager.Spare() {
		w.StopManager()
		w.StartManager()
	}
	w.run(150 * time.Second)
}

func (w *world) check(when string, check func(*census)) {
	w.T.Helper()
	c := takeCensus(w)
	if check(c); len(c.faults) > 0 {
		w.T.Fatalf("%s:\n  %s\nafter these steps:\n  %s", when, strings.Join(c.faults, "\n  "), w.Story())
	}
}
