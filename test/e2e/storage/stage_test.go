// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package storage

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// waitLimit bounds each wait of a case.
const waitLimit = 3 * time.Minute

// stage is the shared cluster in one case. Its methods fail the test.
type stage struct {
	*cluster.Cluster
	t *testing.T
	// host is the one that the case breaks. It is booted anew afterwards.
	host *lab.Host
	// since is when the case began, on the monotonic clock.
	since int64
}

// newStage takes the address of one of shared's hosts, which is known only after the setup.
func newStage(t *testing.T, host **lab.Host) *stage {
	t.Helper()
	if err := shared.Use(setUp); err != nil {
		t.Fatal("cannot set up the cluster: ", err)
	}
	s := &stage{Cluster: shared.Cluster, t: t, host: *host, since: mono.Nanoseconds()}
	t.Cleanup(s.reboot)
	return s
}

// must ends the test after an error, and shows the cluster before it is cleaned up.
func (s *stage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.Diagnose(s.t.Context()))
	}
}

// ctx returns a context for one wait. It is also valid while the case is cleaned up.
func (s *stage) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	s.t.Cleanup(cancel)
	return ctx
}

// await polls until the condition is true.
func (s *stage) await(what string, reached func() (bool, error)) {
	s.t.Helper()
	begin := time.Now()
	s.must(await.Every(s.ctx(), 500*time.Millisecond, what, reached))
	s.t.Logf("waited %.0f s for %s", time.Since(begin).Seconds(), what)
}

// reboot undoes the faults of a host that is not well, and waits until it is back in a new boot.
func (s *stage) reboot() {
	s.t.Helper()
	ctx := s.ctx()
	open, err := s.OpenIncidents(ctx)
	s.must(err)
	if len(open) == 0 && !s.t.Failed() {
		return
	}
	s.must(errors.Join(s.host.PowerOff(ctx), s.host.SetBMCMode(ctx, bmc.Clear), s.host.Heal(ctx, fault.All, fault.Both)))
	s.must(s.BringBack(ctx, s.host))
}

// name returns a name that no earlier case in this lab has used.
func (s *stage) name(prefix string) string {
	return fmt.Sprintf("%s-%d", prefix, s.since/int64(time.Second))
}

// startLedger starts a guarded ledger on the case's host, and removes it after the case.
func (s *stage) startLedger(class string, proof v1alpha1.MinimumProof) *cluster.App {
	s.t.Helper()
	a, err := s.StartApp(s.ctx(), cluster.AppSpec{Name: s.name(class), Kind: "StatefulSet", Class: class, MinimumProof: proof,
		Interval: "50ms", Placement: cluster.Prefer(s.host, shared.refuges)})
	s.must(err)
	s.removeAfterwards(a)
	_, err = a.SendHome(s.ctx(), s.host)
	s.must(err)
	return a
}

func (s *stage) removeAfterwards(a *cluster.App) {
	s.t.Cleanup(func() {
		s.reboot() // a held pod cannot be removed
		s.must(a.Remove(s.ctx()))
	})
}

// awaitMove waits for the first acknowledgement from another host, and returns the proof that allowed it.
func (s *stage) awaitMove(a *cluster.App) *v1alpha1.Proof {
	s.t.Helper()
	begin := mono.Nanoseconds()
	first, err := a.AwaitAckElsewhere(s.ctx(), s.host.Name(), s.since)
	s.must(err)
	s.t.Logf("%s acknowledged a write after %.1f s", first.Host, time.Duration(first.Mono-begin).Seconds())
	proof, err := s.AwaitProof(s.ctx(), s.host.Name())
	s.must(err)
	return proof
}

func (s *stage) check(a *cluster.App) cluster.LedgerReport {
	s.t.Helper()
	report, err := a.CheckLedger(s.ctx())
	s.must(err)
	return report
}

// checkWriters fails the test unless that many hosts have written, one after the other, and nothing is lost.
func (s *stage) checkWriters(a *cluster.App, want int) {
	s.t.Helper()
	report := s.check(a)
	s.t.Logf("%d lines, %d acknowledged, %d refused writes, writers %+v", report.Lines, report.Acked, report.RefusedWrites, report.Writers)
	s.must(report.Violation())
	if len(report.Writers) != want {
		s.t.Errorf("%d writers, want %d", len(report.Writers), want)
	}
}
