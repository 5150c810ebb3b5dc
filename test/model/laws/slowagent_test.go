// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// TestSlowAgentRefutesOff has a device begin to lie at every moment between the writes of an agent that has been cut off for over a minute.
func TestSlowAgentRefutesOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for offset := time.Duration(0); offset < 10*time.Second; offset += time.Second / 2 {
			s := twice{t, newRun(reconcilers.Start(t.Context()), "b1").Story}
			s.play("app db-0; device ipmi; 3 witnesses watch", world.WarmUp)
			s.play("kubelet dies; host cannot be reached; host is cut from the witnesses", 100*time.Second+offset)
			if after, released := s.play("device ipmi ignores commands; device ipmi says Off", time.Minute)[plan.DeletePod]; released {
				t.Errorf("the lie begins %s late, and the pod is released %s later", offset, after)
			}
		}
	})
}
