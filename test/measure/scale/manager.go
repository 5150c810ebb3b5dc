// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// waitTimeout bounds every wait.
const waitTimeout = 10 * time.Minute

func (s *session) startManager() error {
	m, err := s.StartManager(s.o.Manager)
	if err == nil {
		s.manager = m
	}
	return err
}

// ensureManager starts a manager if none runs, as a kubelet does.
func (s *session) ensureManager() error {
	if s.manager != nil && s.manager.Ended() == nil {
		return nil
	}
	return s.startManager()
}

// stopManager stops the manager if it runs.
func (s *session) stopManager() {
	if s.manager != nil {
		s.recordPeak()
		s.manager.Stop()
		s.manager = nil
	}
}

// recordPeak keeps the highest peak of all managers' memory.
func (s *session) recordPeak() {
	if s.manager == nil {
		return
	}
	if memory, err := s.manager.Memory(); err == nil { // it may have ended
		s.peak = max(s.peak, memory.Peak)
	}
}

// install starts the first manager and waits until the admission policies are proven, because no app is accepted
// before.
func (s *session) install(ctx context.Context) error {
	if err := s.startManager(); err != nil {
		return err
	}
	var config v1alpha1.GuardConfig
	return s.await(ctx, "the policies to be proven", func() (bool, error) {
		err := s.Admin.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config)
		return err == nil && config.Status.PoliciesProvenAt != nil, client.IgnoreNotFound(err)
	})
}

// await polls until the condition is true, and fails if the manager ends.
func (s *session) await(ctx context.Context, what string, is func() (bool, error)) error {
	return s.awaitEvery(ctx, 100*time.Millisecond, what, is)
}

// awaitEvery is await with another interval, for conditions that load the API server.
func (s *session) awaitEvery(ctx context.Context, interval time.Duration, what string, is func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return await.Every(ctx, interval, what, func() (bool, error) {
		if err := s.manager.Ended(); err != nil {
			return false, err
		}
		return is()
	})
}
