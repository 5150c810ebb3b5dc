// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
)

// Timings of a leader that steps down: see docs/adr/0014-one-leader-and-the-next-within-seven-seconds.md.
const (
	// selfCheckEvery is how often a leader checks its own host. It steps down after a problem has lasted for
	// stepDownAfter.
	selfCheckEvery = time.Second
	stepDownAfter  = 3 * time.Second
	// minLeadership is the shortest time before a leader steps down. It limits how often leadership moves.
	minLeadership = 2 * time.Minute
)

// leaderSelfCheck makes the leader step down if its own host has a problem and another replica is ready on a host
// without one. It implements manager.Runnable.
type leaderSelfCheck struct {
	cache client.Reader
	// live reads the pods of the replicas, which are not in the cache.
	live          client.Reader
	namespace     string
	pod, host     string
	ownHostReport func() agentclient.OwnHostReport
	leadingFor    func() time.Duration
	clock         clock.WithTicker
	// stepDown ends the leadership of this process in good order.
	stepDown func()

	problemSince time.Time // since when the own host has had a problem; zero without one
	// alone is set if no agent answers this replica although two or more did recently. It stays set until one answers,
	// because after a while no agent is expected to answer any more.
	alone string
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (d *leaderSelfCheck) NeedLeaderElection() bool { return true }

// Start implements manager.Runnable.
func (d *leaderSelfCheck) Start(ctx context.Context) error {
	if d.host == "" { // outside the cluster
		return nil
	}
	log := ctrl.Log.WithName("leader-self-check")
	tick := d.clock.NewTicker(selfCheckEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
		why, to, err := d.check(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			log.Error(err, "Cannot check this replica's own host, retrying")
		case to != "":
			log.Info("Stepping down, because another replica is ready on a healthy host", "host", d.host, "problem", why, "standby", to)
			d.stepDown()
			return nil
		}
	}
}

// check returns the problem of the own host, and the replica that should lead instead. to is empty if this one stays.
func (d *leaderSelfCheck) check(ctx context.Context) (why, to string, err error) {
	outside := d.problemByAgents(d.ownHostReport())
	if why, err = d.problemOf(ctx, d.host); err != nil {
		return "", "", err
	}
	if why == "" {
		why = outside
	}
	now := d.clock.Now()
	if why == "" {
		d.problemSince = time.Time{}
		return "", "", nil
	}
	if d.problemSince.IsZero() {
		d.problemSince = now
	}
	if now.Sub(d.problemSince) < stepDownAfter || d.leadingFor() < minLeadership {
		return why, "", nil
	}
	if busy, err := d.otherHostInRecovery(ctx); busy || err != nil {
		return why, "", err
	}
	to, err = d.readyStandby(ctx)
	return why, to, err
}

// problemOf returns the problem of a host according to the API, or "".
func (d *leaderSelfCheck) problemOf(ctx context.Context, host string) (string, error) {
	var node corev1.Node
	switch err := d.cache.Get(ctx, client.ObjectKey{Name: host}, &node); {
	case apierrors.IsNotFound(err):
		return "it has no Node", nil
	case err != nil:
		return "", fmt.Errorf("read Node %s: %w", host, err)
	}
	return problemByAPI(&node, d.alone != ""), nil
}

// problemByAPI returns the problem of a host according to the API, or "". A leader that no agent answers finds hosts
// Isolated because of its own network, so alone ignores that verdict.
func problemByAPI(n *corev1.Node, alone bool) string {
	ready := "has no condition Ready"
	for _, c := range n.Status.Conditions {
		switch {
		case c.Type == v1alpha1.NodeConditionVerdict && alone && c.Reason == verdict.Isolated.String():
		case c.Type == v1alpha1.NodeConditionVerdict && c.Status == corev1.ConditionTrue:
			return "it has an open incident: " + c.Reason
		case c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue:
			ready = ""
		case c.Type == corev1.NodeReady:
			ready = "its Node has condition Ready=" + string(c.Status)
		}
	}
	return ready
}

// problemByAgents returns the problem of this host according to the agents on other hosts, or "". One agent alone is
// not a quorum, whether it answers or not.
func (d *leaderSelfCheck) problemByAgents(o agentclient.OwnHostReport) string {
	switch {
	case !o.On || o.Answering > 0:
		d.alone = ""
	case o.AnsweredLately >= 2: // also where the API knows by now that one of their hosts is lost
		d.alone = fmt.Sprintf("none of %d witness agents answers this replica, although it reaches the API server", o.AnsweredLately)
	}
	if o.Expected >= 2 && 2*o.Suspecting > o.Expected {
		return fmt.Sprintf("%d of %d witness agents on other hosts get no answer from it", o.Suspecting, o.Expected)
	}
	return d.alone
}

// otherHostInRecovery reports whether another host is being fenced or released. A new leader would first have to
// observe that host itself, which delays the recovery.
func (d *leaderSelfCheck) otherHostInRecovery(ctx context.Context) (bool, error) {
	incidents, err := history.List(ctx, d.cache)
	if err != nil {
		return false, fmt.Errorf("list HostIncidents: %w", err)
	}
	for _, h := range incidents {
		switch h.Status.Step {
		case v1alpha1.StepConfirmed, v1alpha1.StepFencing, v1alpha1.StepReleasing:
			if h.Spec.NodeName != d.host {
				return true, nil
			}
		}
	}
	return false, nil
}

// readyStandby returns another replica that is ready, on a host without a problem.
func (d *leaderSelfCheck) readyStandby(ctx context.Context) (string, error) {
	var pods corev1.PodList
	if err := d.live.List(ctx, &pods, client.InNamespace(d.namespace), client.MatchingLabels(admission.ManagerLabels())); err != nil {
		return "", fmt.Errorf("list the manager's pods: %w", err)
	}
	for i := range pods.Items {
		p := &pods.Items[i]
		if p.Name == d.pod || p.Spec.NodeName == d.host || p.DeletionTimestamp != nil || !podReady(p) {
			continue
		}
		if problem, err := d.problemOf(ctx, p.Spec.NodeName); err != nil {
			return "", err
		} else if problem == "" {
			return p.Name, nil
		}
	}
	return "", nil
}

func podReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// standAside is how long a leader that stepped down does not compete for the Lease. Others try every retryPeriod.
// Without the pause it would often get the Lease back.
const standAside = 2 * time.Second

// restartAsStandby replaces this process by a new one with the same process ID. If the container exited instead, the
// kubelet would delay each restart longer.
func restartAsStandby() error {
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return fmt.Errorf("restart as a standby: %w", err)
}
