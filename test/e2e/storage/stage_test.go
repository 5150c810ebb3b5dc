// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package storage

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// waitLimit bounds each wait of a case.
const waitLimit = 3 * time.Minute

// stage is the shared cluster in one case. Its methods fail the test.
type stage struct {
	*cluster.Stage
	// host is the one that the case breaks. It is booted anew afterwards.
	host *lab.Host
	// since is when the case began, on the monotonic clock.
	since int64
}

// newStage takes the address of one of shared's hosts, which is known only after the setup.
func newStage(t *testing.T, host **lab.Host) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, time.Hour, setUp)}
	s.host, s.since, s.WaitLimit = *host, mono.Nanoseconds(), waitLimit
	t.Cleanup(s.reboot)
	return s
}

// reboot undoes the faults of a host that is not well, and waits until it is back in a new boot.
func (s *stage) reboot() {
	s.T.Helper()
	ctx := s.Wait()
	open, err := s.OpenIncidents(ctx)
	s.Must(err)
	if len(open) == 0 && !s.T.Failed() {
		return
	}
	s.Must(errors.Join(s.host.PowerOff(ctx), s.host.SetBMCMode(ctx, bmc.Clear), s.host.Heal(ctx, fault.All, fault.Both)))
	s.Must(s.BringBack(ctx, s.host))
}

// name returns a name that no earlier case in this lab has used.
func (s *stage) name(prefix string) string {
	return fmt.Sprintf("%s-%d", prefix, s.since/int64(time.Second))
}

// startLedger starts a guarded ledger on the case's host, and removes it after the case.
func (s *stage) startLedger(class string, proof v1alpha1.MinimumProof) *cluster.App {
	s.T.Helper()
	a, err := s.StartApp(s.Wait(), cluster.AppSpec{Name: s.name(class), Kind: "StatefulSet", Class: class, MinimumProof: proof,
		Interval: "50ms", Placement: cluster.Prefer(s.host, shared.refuges)})
	s.Must(err)
	s.removeAfterwards(a)
	_, err = a.SendHome(s.Wait(), s.host)
	s.Must(err)
	return a
}

func (s *stage) removeAfterwards(a *cluster.App) {
	s.T.Cleanup(func() {
		s.reboot() // a held pod cannot be removed
		s.Must(a.Remove(s.Wait()))
	})
}

// awaitMove waits for the first acknowledgement from another host, and returns the proof that allowed it.
func (s *stage) awaitMove(a *cluster.App) *v1alpha1.Proof {
	s.T.Helper()
	begin := mono.Nanoseconds()
	first, err := a.AwaitAckElsewhere(s.Wait(), s.host.Name(), s.since)
	s.Must(err)
	s.T.Logf("%s acknowledged a write after %.1f s", first.Host, time.Duration(first.Mono-begin).Seconds())
	proof, err := s.AwaitProof(s.Wait(), s.host.Name())
	s.Must(err)
	return proof
}

func (s *stage) check(a *cluster.App) cluster.LedgerReport {
	s.T.Helper()
	report, err := a.CheckLedger(s.Wait())
	s.Must(err)
	return report
}

// checkWriters fails the test unless that many hosts have written, one after the other, and nothing is lost.
func (s *stage) checkWriters(a *cluster.App, want int) {
	s.T.Helper()
	report := s.check(a)
	s.T.Logf("%d lines, %d acknowledged, %d refused writes, writers %+v", report.Lines, report.Acked, report.RefusedWrites, report.Writers)
	s.Must(report.Violation())
	if len(report.Writers) != want {
		s.T.Errorf("%d writers, want %d", len(report.Writers), want)
	}
}
