// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package hosts runs PostgreSQL on ext4 on iSCSI, on hosts of the lab that are virtual machines with a kernel and systemd of
// their own. make test-machines runs it.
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

var shared cluster.Shared

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	if debian, err = debianroot.With(context.Background(), "postgresql-15", "postgresql-client-15"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(shared.Run("machines", m.Run))
}

// stage is the shared cluster, with two guests for the databases and two light hosts for the managers. It begins without
// witness agents, which would take half of a guest's time.
type stage struct {
	*cluster.Stage
	began int64
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, 25*time.Minute, func(ctx context.Context) (err error) {
		tar := filepath.Join(t.TempDir(), "postgresql.tar")
		if err := writeImage(ctx, tar); err != nil {
			return err
		}
		shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Hosts: 4, Guests: 2, Images: []string{tar}, Timings: lab.DefaultTimings,
			WithoutLedger: true, FenceBudget: 50, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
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
