// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

const (
	// gatedApp is the number of an app whose host is never lost.
	gatedApp = 1
	// minClaimWait is how long a claim must be known as closed before another pod may start on it. No manager can be
	// faster.
	minClaimWait = 3 * time.Second
)

// measureGate measures how long a pod waits for a claim whose user is terminating, after that user's object is gone.
func (s *session) measureGate(ctx context.Context) error {
	user, waiting, err := s.Replace(ctx, gatedApp)
	if err != nil {
		return err
	}
	if !gated(waiting) {
		return errors.New("the API server put no gate on a pod that names a guarded claim")
	}
	if err := await.Pause(ctx, 5*time.Second); err != nil { // by then the manager has seen both
		return err
	}
	if err := s.Remove(ctx, user); err != nil {
		return err
	}
	free := time.Now()
	err = s.await(ctx, "the gate to be lifted", func() (bool, error) {
		err := s.Admin.Get(ctx, client.ObjectKeyFromObject(waiting), waiting)
		return err == nil && !gated(waiting), err
	})
	if err != nil {
		return err
	}
	return s.record(gateDelay, (time.Since(free) - minClaimWait).Seconds())
}

func gated(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.SchedulingGates, func(g corev1.PodSchedulingGate) bool { return g.Name == v1alpha1.GateNewcomer })
}
