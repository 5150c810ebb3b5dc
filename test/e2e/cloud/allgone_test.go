// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestAllInstancesAreReplaced scales the cluster to zero without a drain, and up again. The new managers have never heard the
// ledger's host. It has to be the first case, because later ones leave pods on the managers' hosts.
func TestAllInstancesAreReplaced(t *testing.T) {
	s := newStage(t)
	s.WaitLimit = 15 * time.Minute // the report is repeated within five minutes, and has to stand for seven
	l := s.startLedger("")
	old := s.Lab.Hosts()
	for _, h := range old {
		s.Must(h.Terminate(s.Wait()))
	}
	for range len(old) - 1 {
		s.launch("")
	}
	l.expectReplaced()
	if proof := s.proof(l.host); proof == nil || proof.Strength != v1alpha1.ProofGone {
		t.Errorf("the proof is %+v, want the provider's report", proof)
	}
}
