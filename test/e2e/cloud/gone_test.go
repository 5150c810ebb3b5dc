// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// The two ledgers have an instance each, because Holdfast's release of a host would also move the unguarded one.
func TestInstanceIsTerminated(t *testing.T) {
	s := newStage(t)
	guarded := s.startLedger("")
	s.Must(guarded.host.Terminate(s.Wait()))
	with := guarded.expectMoved()
	s.awaitNoNode(guarded.host)

	unguarded := s.startOn(s.launch(""), cluster.AppSpec{Class: "enforcing", Unguarded: true})
	s.Must(unguarded.host.Terminate(s.Wait()))
	unguarded.awaitSuccessor("scheduled", func(*corev1.Pod) bool { return true })
	t.Parallel() // the other cases run while Kubernetes waits six minutes for the volume
	without := unguarded.expectMoved()

	if proof := s.proof(unguarded.host); proof != nil {
		t.Errorf("Holdfast took part in the recovery without a guard: %+v", proof)
	}
	if with > without/4 {
		t.Errorf("the gap is %s with a guard, and %s without; want at most a quarter", with, without)
	}
}
