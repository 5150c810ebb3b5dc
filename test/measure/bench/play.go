// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// maxFailures is the number of consecutive failures that ends the run.
const maxFailures = 3

// bench runs the cases.
type bench struct {
	cluster *cluster.Cluster
	o       options
	commit  string
	// runID distinguishes this run's workloads from those of an earlier run in the same lab.
	runID int64
	// poweredOff are the hosts that stock cases left without power. outage is set while a kubelet is dead.
	poweredOff []string
	outage     *kubeletOutage
	// pairs are the stock cases still to run. pair is the one that is waiting.
	pairs [][]figures.Case
	pair  *stockPair
	// interleavings is how often each volume had two writers at once, by the checks so far.
	interleavings map[string]int

	mu         sync.Mutex // guards writing of rows, and failed
	stockCases sync.WaitGroup
	failed     error // error of a stock case

	skipped        error // errors of skipped cases
	failuresInARow int
}

// run starts the long cases first and runs the others while those wait. A stock case waits thirteen minutes with its
// host off, and the outage takes an hour. A failed case is reported and skipped, and the next run repeats it.
func (b *bench) run(ctx context.Context, w missingCases) error {
	ctx, stop := context.WithCancel(ctx)
	defer func() { stop(); b.stockCases.Wait() }()
	b.runID, b.interleavings, b.pairs = mono.Nanoseconds()/int64(time.Second), map[string]int{}, pairs(w.cases[figures.StatefulSet], w.cases[figures.Deployment])
	err := b.runAll(ctx, w)
	b.stockCases.Wait() // also after a failure, to keep the results of the thirteen minutes
	b.mu.Lock()
	defer b.mu.Unlock()
	return errors.Join(err, b.skipped, b.failed)
}

func (b *bench) runAll(ctx context.Context, w missingCases) error {
	if w.needsAgents() {
		if err := b.withAgents(ctx, w); err != nil {
			return err
		}
	}
	if err := b.withoutAgents(ctx, w); err != nil {
		return err
	}
	if err := b.finishStockPairs(ctx); err != nil {
		return err
	}
	if b.outage == nil {
		return nil
	}
	campaign.Logf("waiting for the end of the outage")
	return b.attempt(ctx, "the outage", b.endOutage)
}

// withAgents runs the measurements that need agents on all hosts: the programs at rest first, and then all host losses
// while a kubelet is dead on another host.
func (b *bench) withAgents(ctx context.Context, w missingCases) error {
	var used *usageMeter
	if w.usage {
		if err := b.attempt(ctx, "programs at rest", func(ctx context.Context) (err error) {
			used, err = b.measureAtRest(ctx)
			return err
		}); err != nil {
			return err
		}
	}
	if w.outage {
		if err := b.attempt(ctx, "the outage", b.beginOutage); err != nil {
			return err
		}
	}
	if err := b.runCases(ctx, slices.Concat(w.cases[figures.WithAgents], w.cases[figures.Hung]), b.runLedgerCase); err != nil {
		return err
	}
	if used == nil {
		return nil
	}
	return b.attempt(ctx, "usage of programs", used.appendRows)
}

// withoutAgents runs the other cases, one after the other.
func (b *bench) withoutAgents(ctx context.Context, w missingCases) error {
	if !w.needsNoAgents() {
		return nil
	}
	if err := b.cluster.SetAgents(ctx, false, b.unreachableHosts()...); err != nil {
		return err
	}
	if err := b.runCases(ctx, w.cases[figures.WithoutAgents], b.runLedgerCase); err != nil {
		return err
	}
	if cases := w.cases[figures.WithoutAttach]; len(cases) > 0 {
		if err := b.runUnattachedCases(ctx, cases); err != nil {
			return err
		}
	}
	return b.runCases(ctx, w.cases[figures.ManualTaint], b.runManualCase)
}

// runCases runs cases, and starts the next stock pair between them when none is waiting.
func (b *bench) runCases(ctx context.Context, cases []figures.Case, run func(context.Context, figures.Case) error) error {
	for _, c := range cases {
		if err := b.nextStockPair(ctx); err != nil {
			return err
		}
		if err := b.attempt(ctx, fmt.Sprintf("%s case %d", c.Kind, c.Number), func(ctx context.Context) error { return run(ctx, c) }); err != nil {
			return err
		}
	}
	return nil
}

// attempt runs one case. After a failure it reports the error, repairs the lab and skips the case. It returns an error
// after too many consecutive failures.
func (b *bench) attempt(ctx context.Context, what string, run func(context.Context) error) error {
	err := run(ctx)
	if err == nil {
		b.failuresInARow = 0
		return nil
	}
	err = fmt.Errorf("%s: %w", what, err)
	if ctx.Err() != nil {
		return err
	}
	campaign.Logf("%s\n%s", err, b.cluster.Diagnose(ctx))
	b.skipped, b.failuresInARow = errors.Join(b.skipped, err), b.failuresInARow+1
	if b.failuresInARow >= maxFailures {
		return fmt.Errorf("%d failures in a row", maxFailures)
	}
	if err := b.healAll(ctx); err != nil {
		return fmt.Errorf("repairing the lab after that: %w", err)
	}
	return nil
}

// healAll undoes the faults on every host, except the hosts that are lost on purpose.
func (b *bench) healAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	var err error
	for _, h := range b.cluster.Lab.Hosts() {
		if _, wrong := b.cluster.Kubectl(ctx, "uncordon", h.Name()); wrong != nil {
			err = errors.Join(err, wrong)
		}
		if slices.Contains(b.unreachableHosts(), h.Name()) {
			continue
		}
		err = errors.Join(err, h.EndHang(ctx), h.PowerOn(ctx), h.StartKubelet(ctx), b.untaint(ctx, h.Name()))
	}
	return errors.Join(err, b.awaitHealthy(ctx))
}

// untaint removes the taint of B2.
func (b *bench) untaint(ctx context.Context, host string) error {
	return b.setTaints(ctx, host, func(t []corev1.Taint) []corev1.Taint {
		return slices.DeleteFunc(t, func(t corev1.Taint) bool { return t.Key == v1alpha1.TaintOutOfService })
	})
}

// runLedgerCase runs a case with the ledger that every cluster has.
func (b *bench) runLedgerCase(ctx context.Context, c figures.Case) error {
	return b.runGuardedCase(ctx, b.cluster.App, c)
}

// runUnattachedCases runs P1n with its own app.
func (b *bench) runUnattachedCases(ctx context.Context, cases []figures.Case) error {
	a, err := b.cluster.StartApp(ctx, cluster.AppSpec{Name: "unattached", Kind: "StatefulSet", Class: "permissive"})
	if err != nil {
		return err
	}
	return errors.Join(b.runCases(ctx, cases, func(ctx context.Context, c figures.Case) error { return b.runGuardedCase(ctx, a, c) }), a.Remove(ctx))
}
