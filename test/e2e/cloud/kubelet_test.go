// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab"
)

func TestKubeletDies(t *testing.T) {
	t.Run("no owner", func(t *testing.T) {
		s := newStage(t)
		l := s.startLedger("")
		s.Must(l.host.KillKubelet(s.Wait()))
		s.AwaitNotReady(l.host)
		l.awaitLines(200) // Kubernetes alone ends the traffic now
		l.expectHeld()
	})
	t.Run("Karpenter", func(t *testing.T) {
		s := newStage(t)
		l := s.startLedger(lab.Karpenter)
		s.Must(l.host.KillKubelet(s.Wait()))
		s.awaitDeletes(10, lab.KarpenterUser, "pods", l.pod.Name)
		l.expectHeld()
	})
}
