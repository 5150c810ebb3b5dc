// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// profilesVariable is the environment variable with the directory for profiles, for a manager that writes them.
const profilesVariable = "HOLDFAST_SCALE_PROFILES"

// keepProfiles keeps the profiles since the last step or the manager's start as HOSTS-APPS-STEP.processor and
// HOSTS-APPS-STEP.heap.
func (s *session) keepProfiles(ctx context.Context, step string) error {
	if s.o.Profiles == "" {
		return nil
	}
	if err := s.manager.Signal(syscall.SIGUSR1); err != nil {
		return err
	}
	kept := filepath.Join(s.o.Profiles, fmt.Sprintf("%d-%d-%s.", s.Size.Hosts, s.Apps, step))
	return s.await(ctx, "the profiles to be written", func() (bool, error) {
		if err := os.Rename(filepath.Join(s.o.Profiles, "heap"), kept+"heap"); err != nil {
			return false, nil //nolint:nilerr // not written yet
		}
		return true, os.Rename(filepath.Join(s.o.Profiles, "processor"), kept+"processor")
	})
}
