// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// stablePeriod is how long a cluster is left alone before it counts as at rest.
const stablePeriod = 30 * time.Second

// usage is the manager's use of resources and the API while nothing happens.
type usage struct {
	span             time.Duration
	cores, others    float64
	writes, requests float64
	memory           cluster.Memory
}

// measureIdle measures the manager while nothing happens.
func (s *session) measureIdle(ctx context.Context) (err error) {
	if s.atRest, err = s.observeIdle(ctx, s.o.Rest); err != nil {
		return err
	}
	return s.recordAll(map[measure]float64{idleCPU: s.atRest.cores, otherCPU: s.atRest.others, idleMemory: s.atRest.memory.Now,
		fileMemory: s.atRest.memory.Files, anonymousMemory: s.atRest.memory.Anonymous, idleWrites: s.atRest.writes})
}

// measureProbes measures the part of the processor time at rest that applications' probes use. It makes them ten times
// less frequent, which saves nine tenths of that part.
func (s *session) measureProbes(ctx context.Context) error {
	if s.atRest.span == 0 {
		if err := s.measureIdle(ctx); err != nil {
			return err
		}
	}
	const slower = 10
	if err := s.SetProbePeriod(ctx, slower*cluster.ProbePeriod); err != nil {
		return err
	}
	seldom, err := s.observeIdle(ctx, s.o.Rest)
	if err != nil {
		return err
	}
	if err := s.SetProbePeriod(ctx, cluster.ProbePeriod); err != nil {
		return err
	}
	return s.record(probeCPU, (s.atRest.cores-seldom.cores)*slower/(slower-1))
}

// observeIdle measures for a while, once the cluster is at rest.
func (s *session) observeIdle(ctx context.Context, span time.Duration) (u usage, err error) {
	if err := await.Pause(ctx, stablePeriod); err != nil {
		return u, err
	}
	if _, err := s.NewRequests(); err != nil {
		return u, err
	}
	began := time.Now()
	mine, theirs, err := s.cpuTimes()
	if err != nil {
		return u, err
	}
	if err := await.Pause(ctx, span); err != nil {
		return u, err
	}
	u.span = time.Since(began)
	mineNow, theirsNow, err := s.cpuTimes()
	if err != nil {
		return u, err
	}
	asked, err := s.NewRequests()
	if err != nil {
		return u, err
	}
	campaign.Logf("requests in %.0f s: %s", u.span.Seconds(), asked)
	u.cores, u.others = float64(mineNow-mine)/float64(u.span), float64(theirsNow-theirs)/float64(u.span)
	u.writes, u.requests = float64(asked.Writes())/u.span.Seconds(), float64(asked.Sum())/u.span.Seconds()
	u.memory, err = s.manager.Memory()
	return u, err
}

// cpuTimes returns the processor time of the manager, and of others on this machine.
func (s *session) cpuTimes() (manager, others time.Duration, err error) {
	if err := s.manager.Ended(); err != nil {
		return 0, 0, err
	}
	if manager, err = s.manager.CPUTime(); err != nil {
		return 0, 0, err
	}
	others, err = cluster.OtherCPUTime()
	return manager, others, err
}
