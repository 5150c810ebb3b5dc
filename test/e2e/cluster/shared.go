// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"time"
)

// SetUpTimeout includes the builds of the lab's components with empty caches.
const SetUpTimeout = 30 * time.Minute

// Shared is a cluster that all tests of a package use, one after the other.
type Shared struct {
	*Cluster
	// LabName is the name of its lab. Run sets it.
	LabName string

	used bool
	err  error
}

// Run runs the tests, removes the lab if a test has used it, and returns the exit code. The lab's name begins with the
// prefix. If the environment variable HOLDFAST_E2E_LAB names a lab, that one is used instead, and stays.
func (s *Shared) Run(prefix string, tests func() int) int {
	var stays bool
	if s.LabName, stays = os.LookupEnv("HOLDFAST_E2E_LAB"); !stays {
		s.LabName = fmt.Sprintf("%s-%d", prefix, os.Getpid())
	}
	code := tests()
	if stays || !s.used {
		s.Detach()
	} else if err := TearDown(context.Background(), s.Cluster, s.LabName); err != nil {
		fmt.Fprintln(os.Stderr, "removing the lab:", err)
		return 1
	}
	return code
}

// Use calls setUp for the first test, and returns that call's error to every test. A failed setup is not tried again,
// because it would fail for the same reason.
func (s *Shared) Use(setUp func(context.Context) error) error {
	if !s.used {
		s.used = true
		ctx, cancel := context.WithTimeout(context.Background(), SetUpTimeout)
		defer cancel()
		s.err = setUp(ctx)
	}
	return s.err
}
