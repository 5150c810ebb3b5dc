// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cloud

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

func TestKubeletDies(t *testing.T) {
	t.Run("no owner", func(t *testing.T) {
		s := newStage(t)
		l := s.startLedger("")
		s.must(l.host.KillKubelet(s.ctx()))
		s.awaitNotReady(l.host)
		since := mono.Nanoseconds()
		s.await("200 lines after Kubernetes would have ended the traffic", func() (bool, error) {
			acks, err := l.Acks(since)
			return len(acks) >= 200, err
		})
		l.expectHeld()
	})
	t.Run("Karpenter", func(t *testing.T) {
		s := newStage(t)
		l := s.startLedger(lab.Karpenter)
		s.must(l.host.KillKubelet(s.ctx()))
		s.awaitDeletes(10, lab.KarpenterUser, "pods", l.pod.Name)
		l.expectHeld()
	})
}
