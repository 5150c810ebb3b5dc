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

	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// sessionOptions are the options of one cluster's measurements.
type sessionOptions struct {
	cluster.Size
	Steps []string
	Rest  time.Duration
	// Peer is the size at which kube-controller-manager is measured too.
	Peer int
	// All but Profiles are paths of binaries. That is a directory, or empty.
	Manager, Plugin, Witness, ControllerManager, Profiles string
	// Dir is the directory for the programs' files. Rows is the table. Commit and Run are columns of it.
	Dir, Rows, Commit, Run string
}

// session is a cluster with its manager.
type session struct {
	*cluster.Cluster
	o       sessionOptions
	manager *cluster.Manager
	peak    float64 // MiB, of all managers
	atRest  usage
}

// steps are all measurements, in order.
var steps = []struct {
	name string
	do   func(*session, context.Context) error
}{
	{"guard", (*session).measureGuard},
	{"start", (*session).measureStart},
	{"rest", (*session).measureIdle},
	{"probes", (*session).measureProbes},
	{"peer", (*session).measureKCM},
	{"gate", (*session).measureGate},
	{"loss", (*session).measureLoss},
	{"failover", (*session).measureFailover},
	{"outage", (*session).measureOutage},
	{"agents", (*session).measureAgents},
	{"attachments", (*session).measureAttachments},
	{"deletion", (*session).measureDeletion},
	{"rule", (*session).measureRule},
	{"plugin", (*session).measurePlugin},
}

func stepNames() (names []string) {
	for _, s := range steps {
		names = append(names, s.name)
	}
	return names
}

func run(ctx context.Context, o sessionOptions) (err error) {
	began := time.Now()
	campaign.Logf("== %s, with the manager of %s", o.Size, o.Commit)
	c, err := cluster.Start(ctx, o.Dir, o.Size)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	if err := errors.Join(cluster.PreferEtcd(), c.Fill(ctx)); err != nil {
		return err
	}
	c.LateRenewals.Store(0) // the API server was busy while the cluster was filled
	campaign.Logf("cluster ready after %.0f s", time.Since(began).Seconds())
	s := &session{Cluster: c, o: o}
	defer s.stopManager()
	if err := s.install(ctx); err != nil {
		return err
	}
	var failed error // the other steps run after a failed one
	for _, step := range steps {
		if !slices.Contains(o.Steps, step.name) || ctx.Err() != nil {
			continue
		}
		campaign.Logf("-- %s", step.name)
		err := s.ensureManager()
		if err == nil {
			err = errors.Join(step.do(s, ctx), s.keepProfiles(ctx, step.name))
		}
		s.recordPeak()
		if err != nil {
			campaign.Logf("%v", err)
			failed = errors.Join(failed, fmt.Errorf("step %s: %w", step.name, err))
		}
	}
	s.stopManager()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	lost, err := s.LeasesLost()
	if late := s.LateRenewals.Load(); late > 0 || lost > 0 {
		campaign.Logf("%d renewals of hosts took over a second, and the manager lost its lease %d times: the machine was busy", late, lost)
	}
	return errors.Join(failed, err, s.record(leaderMemory, s.peak))
}
