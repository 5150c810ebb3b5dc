// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package hosts runs PostgreSQL on ext4, on hosts of the lab that are virtual machines with a kernel and systemd of their own.
// make test-machines runs the tests on iSCSI, and make test-real-storage those on RBD.
package hosts

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/debianroot"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// shared has the disks of iSCSI, and onCeph those of RBD.
var shared, onCeph cluster.Shared

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	if debian, err = debianroot.With(context.Background(), "postgresql-15", "postgresql-client-15"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(shared.Run("machines", func() int { return onCeph.Run("rbd", m.Run) }))
}

// stage is a shared cluster, with two guests for the databases and two light hosts for the managers.
type stage struct {
	*cluster.Stage
	began int64
}

// newStage begins without witness agents, which would take half of a guest's time.
func newStage(t *testing.T) *stage {
	t.Helper()
	return newStageOn(t, &shared, cluster.Options{})
}

func newStageOn(t *testing.T, on *cluster.Shared, o cluster.Options) *stage {
	t.Helper()
	s := &stage{Stage: on.Stage(t, 25*time.Minute, func(ctx context.Context) (err error) {
		tar := filepath.Join(t.TempDir(), "postgresql.tar")
		if err := writeImage(ctx, tar); err != nil {
			return err
		}
		o.Lab, o.Hosts, o.Guests, o.Images, o.Timings = on.LabName, 4, 2, []string{tar}, lab.DefaultTimings
		o.WithoutLedger, o.FenceBudget, o.Progress = true, 50, func(line string) { fmt.Fprintln(os.Stderr, line) }
		on.Cluster, err = cluster.SetUp(ctx, o)
		return err
	})}
	s.began = mono.Nanoseconds()
	return s
}

func (s *stage) guests() []*lab.Host {
	return slices.DeleteFunc(s.Lab.Hosts(), func(h *lab.Host) bool { return !h.IsGuest() })
}

// offCommands returns how often the host's BMC was told to switch it off during this test.
func (s *stage) offCommands(host *lab.Host) int {
	s.T.Helper()
	calls, err := s.BMCCalls(host.Name(), s.began)
	s.Must(err)
	return len(cluster.OffCommands(calls))
}
