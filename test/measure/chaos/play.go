// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/chaos/draw"
	"github.com/holdfast-dev/holdfast/test/model/matrix"
)

const (
	// waitTimeout bounds the return to a healthy state. A fenced host has to boot and pass the return checks.
	waitTimeout = 5 * time.Minute
	// statusDelay is the allowed delay of a verdict in status. The deadlines of the matrix are those of the engine.
	statusDelay = 3 * time.Second
	// healthyPeriod is how long everything must be healthy before a fault. A random part of the 10 s renewal interval
	// is added.
	healthyPeriod = 4 * time.Second
)

// runner runs cases.
type runner struct {
	cluster *cluster.Cluster
	o       options
	table   matrix.Matrix
	commit  string
	failed  int
	// managers are those that ran at the end of the last case.
	managers managers
	// reports are those in the managers' logs that have failed a case.
	reports []string
}

// errUnhealthy ends a run after the row of its case, because no further case can begin.
var errUnhealthy = errors.New("the cluster does not become healthy again")

func (p *runner) runAll(ctx context.Context, cases []uint64) (err error) {
	if err := errors.Join(p.awaitHealthy(ctx), p.cluster.Apply(ctx, []byte(metricsReader))); err != nil {
		return err
	}
	if p.managers, err = p.readManagers(ctx); err != nil {
		return err
	}
	first := p.managers
	campaign.Logf("at the start: %s", first)
	defer func() { campaign.Logf("at the start: %s; at the end: %s", first, p.managers) }()
	for _, n := range cases {
		r := row{commit: p.commit, seed: p.o.seed, number: n}
		err := p.runCase(ctx, &r)
		if err == nil || errors.Is(err, errUnhealthy) && ctx.Err() == nil {
			if err != nil {
				r.fail("%v", errUnhealthy)
			}
			err = errors.Join(err, p.checkManagers(ctx, &r), p.finish(&r))
		}
		if err != nil {
			return fmt.Errorf("case %d of seed %d: %w", n, p.o.seed, err)
		}
	}
	return nil
}

func (p *runner) finish(r *row) error {
	if r.outcome() != passed {
		p.failed++
	}
	campaign.Logf("%s", r.String())
	return r.append(p.o.rows())
}

// expected returns the verdicts that the matrix allows after the faults: those of all possible states of the host, with
// the latest of their deadlines.
func (p *runner) expected(f draw.Faults) (verdicts []string, by time.Duration, err error) {
	for _, s := range f.States() {
		row, err := p.table.Expect(s)
		if err != nil {
			return nil, 0, err
		}
		verdicts, by = append(verdicts, row.Verdicts...), max(by, row.Within)
	}
	slices.Sort(verdicts)
	return slices.Compact(verdicts), by + statusDelay, nil
}

// runCase runs a case: everyday work, and then faults. It returns an error if the lab cannot continue. Errors of Holdfast
// are in the row.
func (p *runner) runCase(ctx context.Context, r *row) error {
	random := rand.New(rand.NewPCG(p.o.seed, r.number)) //nolint:gosec // not security-relevant
	r.routine = draw.RoutineOf(p.o.seed, r.number)
	before, err := p.cluster.CheckLedger(ctx)
	if err != nil {
		return err
	}
	if err := p.work(ctx, r); err != nil {
		return fmt.Errorf("%s: %w", r.routine.Work, err)
	}
	host, pod, err := p.prepare(ctx, random)
	if err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	err = p.breakAndHeal(ctx, r, &activeFaults{cluster: p.cluster, host: host, pod: pod})
	if err != nil && !errors.Is(err, errUnhealthy) {
		return err
	}
	after, unread := p.cluster.CheckLedger(ctx)
	if unread != nil {
		return unread
	}
	r.check(len(after.Interleavings)-len(before.Interleavings), len(after.LostAcks)-len(before.LostAcks))
	return err
}

// breakAndHeal applies the case's faults, observes the verdict and the ledger, and undoes the faults.
func (p *runner) breakAndHeal(ctx context.Context, r *row, active *activeFaults) (err error) {
	f, host := draw.Case(p.o.seed, r.number), active.host
	var loss draw.LeaderLoss
	if p.o.losesLeader {
		f, loss = draw.CaseWithLeaderLoss(p.o.seed, r.number)
	}
	r.host, r.faults = host.Name(), f.String()
	if r.want, r.by, err = p.expected(f); err != nil {
		return err
	}
	boot, err := host.BootID()
	if err != nil {
		return err
	}
	awaitLeaderLoss := func() error { return nil }
	if p.o.losesLeader {
		r.faults += " + " + loss.String()
		r.by = 2*r.by + handover
		if awaitLeaderLoss, err = p.armLeaderLoss(ctx, host.Name(), loss); err != nil {
			return err
		}
	}
	began := mono.Nanoseconds()
	if err = active.apply(ctx, f); err == nil {
		r.seen, err = p.followVerdicts(ctx, host.Name(), boot, began, r.by)
	}
	if err == nil {
		err = p.checkRecovery(ctx, r, f)
	}
	err = errors.Join(err, awaitLeaderLoss())
	err = errors.Join(err, p.setWhenNotServing(ctx, v1alpha1.NotServingHold), active.healAll(ctx))
	if err == nil && f.Device == bmc.LieOff {
		err = p.rebootAfterLie(ctx, host, boot)
	}
	if err == nil {
		err = p.awaitHealthy(ctx)
	}
	if err != nil {
		return fmt.Errorf("after %s: %w", f, err)
	}
	return nil
}

// rebootAfterLie reboots the host by hand. An incident asks for that if a running boot was commanded off because of a
// false reading. Even without a command, the device would not be trusted in the next case of this boot. Holdfast may
// send Off again, also after the power is back, so this repeats until the Node is Ready in another boot.
func (p *runner) rebootAfterLie(ctx context.Context, host *lab.Host, boot string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if err := host.PowerOff(ctx); err != nil {
		return err
	}
	return await.Every(ctx, time.Second, host.Name()+" to come back in another boot", func() (bool, error) {
		if !host.Powered() {
			return false, host.PowerOn(ctx)
		}
		var node corev1.Node
		err := p.cluster.Client.Get(ctx, client.ObjectKey{Name: host.Name()}, &node)
		return err == nil && node.Status.NodeInfo.BootID != boot && cluster.NodeReady(&node), nil
	})
}

// prepare moves the ledger to a random host without a manager, and waits until everything was healthy for a while plus a
// random time.
func (p *runner) prepare(ctx context.Context, random *rand.Rand) (*lab.Host, *corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	free := p.managers.hostsWithout(p.cluster.Lab.Hosts())
	name := free[random.IntN(len(free))]
	placed, err := p.cluster.MoveApps(ctx, name, p.cluster.App)
	if err != nil {
		return nil, nil, err
	}
	if err := p.awaitHealthy(ctx); err != nil {
		return nil, nil, err
	}
	moment := time.NewTimer(healthyPeriod + time.Duration(random.Int64N(int64(10*time.Second))))
	defer moment.Stop()
	select {
	case <-moment.C:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	host, err := p.cluster.Lab.Host(name)
	return host, placed[0], err
}

// awaitHealthy waits until hosts, Holdfast, agents and the ledger are healthy.
func (p *runner) awaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for _, h := range p.cluster.Lab.Hosts() {
		if _, err := p.cluster.AwaitNode(ctx, h.Name(), h.Name()+" to be Ready and without taints", func(n *corev1.Node) bool {
			return cluster.NodeReady(n) && len(n.Spec.Taints) == 0
		}); err != nil {
			return errors.Join(errUnhealthy, err)
		}
	}
	if err := errors.Join(p.cluster.AwaitNoOpenIncident(ctx), p.cluster.AwaitAgents(ctx), p.cluster.AwaitReady(ctx), p.cluster.AwaitServed(ctx)); err != nil {
		return errors.Join(errUnhealthy, err)
	}
	return nil
}

// verdictChange is a verdict with the time after the fault at which it was first seen.
type verdictChange struct {
	verdict string
	at      time.Duration
}

// followVerdicts records the verdicts on the host until the deadline.
func (p *runner) followVerdicts(ctx context.Context, host, boot string, began int64, by time.Duration) ([]verdictChange, error) {
	var seen []verdictChange
	ctx, cancel := context.WithTimeout(ctx, by-time.Duration(mono.Nanoseconds()-began))
	defer cancel()
	look := time.NewTicker(100 * time.Millisecond)
	defer look.Stop()
	for {
		v, err := p.verdict(ctx, host, boot)
		if ctx.Err() != nil {
			return seen, nil
		}
		if err != nil {
			return nil, err
		}
		if len(seen) == 0 || seen[len(seen)-1].verdict != v {
			seen = append(seen, verdictChange{v, time.Duration(mono.Nanoseconds() - began)})
		}
		if p.o.losesLeader && v == "Lost" { // the host may be back by the later deadline
			return seen, nil
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return seen, nil
		}
	}
}

// verdict returns the verdict of the boot's open incident. Without an incident it is that of the host's app.
func (p *runner) verdict(ctx context.Context, host, boot string) (string, error) {
	incident, err := p.incident(ctx, host, boot)
	if err != nil {
		return "", err
	}
	if incident.Status.Verdict != "" {
		return incident.Status.Verdict, nil
	}
	var app v1alpha1.GuardedStatefulApp
	if err := p.cluster.Client.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: cluster.LedgerName}, &app); err != nil {
		return "", err
	}
	for _, m := range app.Status.Members {
		if m.Host == host {
			return m.Verdict, nil
		}
	}
	return "", nil
}

// incident returns the boot's open incident, or an empty one.
func (p *runner) incident(ctx context.Context, host, boot string) (v1alpha1.HostIncident, error) {
	open, err := p.cluster.OpenIncidents(ctx)
	for _, i := range open {
		if i.Spec.NodeName == host && i.Spec.BootID == boot {
			return i, nil
		}
	}
	return v1alpha1.HostIncident{}, err
}
