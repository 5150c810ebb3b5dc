// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/model/alone"
)

// steadyFor is how long nothing may have changed before a moment. Otherwise the observation would depend on the speed
// of the machine.
const steadyFor = 30 * time.Second

// run is one fault on its host. The fault's name is also that of its namespace.
type run struct {
	cluster *cluster.Cluster
	view    view
	fault   *alone.Fault
	host    *lab.Host
	spares  []string
	// first has the pod of each workload that ran on the host before the fault.
	first [len(alone.Workloads)]*corev1.Pod
	began time.Time
	// seen is the latest observation, and changed the time of the last change.
	seen    alone.Observation
	changed time.Time
}

// play carries out the steps at their times, and gives the fault its new observations if all were steady.
func (r *run) play(ctx context.Context) error {
	if err := r.watchUntil(ctx, 0); err != nil {
		return err
	}
	if !r.healthy() {
		return fmt.Errorf("the host is not healthy before the fault: %v", r.seen)
	}
	steps := slices.Clone(r.fault.Steps)
	var unsteady error
	for i, step := range steps {
		if err := r.watchUntil(ctx, step.At); err != nil {
			return err
		}
		for _, sentence := range step.Sentences {
			r.logf("%s", sentence)
			if err := sentences[sentence](r, ctx); err != nil {
				return fmt.Errorf("%s: %w", sentence, err)
			}
		}
		if step.Moment == "" {
			continue
		}
		steps[i].Seen = r.seen
		if err := r.steady(); err != nil {
			unsteady = errors.Join(unsteady, fmt.Errorf("at the moment %s, %w; move the moment, or use a lower -at-once", step.Moment, err))
		}
	}
	if unsteady == nil {
		r.fault.Steps = steps
	}
	return unsteady
}

// steady returns an error if a faster machine might show something else by now.
func (r *run) steady() error {
	if since := time.Since(r.changed); since < steadyFor {
		return fmt.Errorf("the last change is only %.0f s old", since.Seconds())
	}
	for i, w := range alone.Workloads {
		if o := r.seen.Outcomes[i]; o.Replacement != alone.Waiting || o.Attached {
			continue
		}
		for _, p := range r.view.podsOf(r.fault.Name, w) {
			if slices.Contains(r.spares, p.Spec.NodeName) {
				return fmt.Errorf("pod %s does not serve, although it has a healthy host and its volume is free", p.Name)
			}
		}
	}
	return nil
}

func (r *run) healthy() bool {
	return r.seen.Node == alone.NodeReady && !slices.ContainsFunc(r.seen.Outcomes[:], func(o alone.Outcome) bool {
		return !o.Traffic || o.Replacement != alone.None
	})
}

// watchUntil observes the host and its workloads until a time of the fault, and prints every change.
func (r *run) watchUntil(ctx context.Context, at time.Duration) error {
	return await.Every(ctx, time.Second, "the next step", func() (bool, error) {
		now := alone.Observation{Node: r.view.node(r.host.Name())}
		if now.Node != r.seen.Node && r.seen.Node != "" {
			r.logf("  node %s", now.Node)
		}
		for i, w := range alone.Workloads {
			if now.Outcomes[i] = r.view.outcome(w, r.first[i]); now.Outcomes[i] != r.seen.Outcomes[i] && r.seen.Node != "" {
				r.logf("  %-21s %s", w, now.Outcomes[i])
			}
		}
		if now != r.seen {
			r.seen, r.changed = now, time.Now()
		}
		return time.Since(r.began) >= at, nil
	})
}

func (r *run) logf(format string, args ...any) {
	campaign.Logf("%s %s %s", r.fault.Name, time.Since(r.began).Truncate(time.Second), fmt.Sprintf(format, args...))
}

func (r *run) kubectl(ctx context.Context, args ...string) error {
	_, err := r.cluster.Kubectl(ctx, args...)
	return err
}
