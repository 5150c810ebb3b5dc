// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// measureKCM runs kube-controller-manager beside the manager, and measures it in the same way. Only one size has this
// step.
func (s *session) measureKCM(ctx context.Context) error {
	if s.Size.Hosts != s.o.Peer {
		return nil
	}
	other, err := s.StartControllerManager(s.o.ControllerManager)
	if err != nil {
		return err
	}
	defer other.Stop()
	if err := await.Pause(ctx, 2*stablePeriod); err != nil { // it first updates the status of all objects
		return err
	}
	before, err := other.CPUTime()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := await.Pause(ctx, s.o.Rest/2); err != nil {
		return err
	}
	if err := other.Ended(); err != nil {
		return err
	}
	after, err := other.CPUTime()
	if err != nil {
		return err
	}
	memory, err := other.Memory()
	if err != nil {
		return err
	}
	return s.recordAll(map[measure]float64{kcmMemory: memory.Peak, kcmCPU: float64(after-before) / float64(time.Since(began))})
}
