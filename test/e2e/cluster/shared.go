// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"
)

// SetUpTimeout includes the builds of the lab's components with empty caches.
const SetUpTimeout = 30 * time.Minute

// Shared is a cluster that all tests of a package use, one after the other.
type Shared struct {
	*Cluster
	// LabName is the name of its lab. Run sets it.
	LabName string

	stays bool
	used  bool
	err   error
	// users counts the tests that have begun and not ended. spoiled is true once one has failed, perhaps in the middle of a fault.
	users   int
	spoiled bool
}

// Run runs the tests, removes the lab if a test has used it, and returns the exit code. The lab's name begins with the
// prefix. If the environment variable HOLDFAST_E2E_LAB names a lab, that one is used instead, and stays.
func (s *Shared) Run(prefix string, tests func() int) int {
	if s.LabName, s.stays = os.LookupEnv("HOLDFAST_E2E_LAB"); !s.stays {
		s.LabName = fmt.Sprintf("%s-%d", prefix, os.Getpid())
	}
	code := tests()
	if s.stays || !s.used {
		s.Detach()
	} else if err := TearDown(context.Background(), s.Cluster, s.LabName); err != nil {
		fmt.Fprintln(os.Stderr, "removing the lab:", err)
		return 1
	}
	return code
}

// use calls setUp for the first test, and for the one after a failed test. A failed setup is not tried again,
// because it would fail for the same reason.
func (s *Shared) use(t testing.TB, setUp func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), SetUpTimeout)
	defer cancel()
	if s.needsNewLab() {
		t.Log("an earlier test has failed, so this one gets a new lab")
		if err := TearDown(ctx, s.Cluster, s.LabName); err != nil {
			t.Error("removing the old lab:", err)
		}
		*s = Shared{LabName: s.LabName}
	}
	s.users++
	t.Cleanup(func() {
		s.users--
		s.spoiled = s.spoiled || t.Failed()
	})
	if !s.used {
		s.used = true
		s.err = setUp(ctx)
	}
	return s.err
}

func (s *Shared) needsNewLab() bool {
	mayGo := s.users == 0 && !s.stays
	return s.spoiled && s.err == nil && mayGo
}
