// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// The case needs a lab with snapshots, which the others do without.
const (
	restorePointCase    = 10
	restorePointVariant = "power lost"
)

// TestCase10RestorePoint: a host loses power, and its app wants a restore point.
func TestCase10RestorePoint(t *testing.T) {
	runCase(t, restorePointCase, variant{restorePointVariant, false, restorePoint})
}

// restorePoint: the snapshot has every line that was acknowledged before the next pod began, and none of that pod.
func restorePoint(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.PatchGuard(s.ctx, `{"spec":{"onHostLoss":{"restorePoint":{"withinSeconds":60}}}}`))
	s.Cleanup(func() {
		if err := s.PatchGuard(context.Background(), `{"spec":{"onHostLoss":{"restorePoint":null}}}`); err != nil {
			s.Error(err)
		}
	})
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	hi := s.checkFailover(1)

	ours := func(p v1alpha1.RestorePoint) bool { return p.Incident == hi.Name }
	g, err := s.AwaitGuard(s.waitContext(), "the restore point to be listed", func(g *v1alpha1.GuardedStatefulApp) bool {
		return slices.ContainsFunc(g.Status.RestorePoints, ours)
	})
	s.Must(err)
	point := g.Status.RestorePoints[slices.IndexFunc(g.Status.RestorePoints, ours)]
	if point.Missed != "" {
		t.Fatalf("there is no restore point: %s", point.Missed)
	}
	writers, err := s.Writers(s.ctx, s.faultAt, mono.Nanoseconds())
	s.Must(err)
	next := writers[len(writers)-1]
	report, err := s.CheckSnapshot(s.ctx, point.VolumeSnapshot, next.First)
	s.Must(err)
	s.Must(report.Violation())
	for _, w := range report.Writers {
		if w.Epoch >= next.Epoch {
			t.Errorf("the snapshot has %d lines of the next pod, on %s", w.Count, w.Host)
		}
	}
	t.Logf("VolumeSnapshot %s, cut at %s, has all of %d acknowledged lines", point.VolumeSnapshot, point.At, report.Acked)
	s.powerOnAndAwaitReturn()
}
