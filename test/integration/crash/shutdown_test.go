// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestTheNextLeaderWaitsForTheReboot: host a announces its shutdown and falls silent, and the leader crashes. Only the
// journal has the announcement. The next boot closes the incident, the pod stays on its host and no command is sent.
func TestTheNextLeaderWaitsForTheReboot(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	says := func(ready corev1.ConditionStatus, message string) {
		w.updateNodeStatus(func(s *corev1.NodeStatus) { s.Conditions[0].Status, s.Conditions[0].Message = ready, message })
	}
	says(corev1.ConditionFalse, "node is shutting down")
	w.hangHost()
	l.waitFor("status names the awaited reboot", func() bool {
		return strings.Contains(w.incident().Status.Next, "the node announced a shutdown at ")
	})
	says(corev1.ConditionUnknown, "Kubelet stopped posting node status.")
	l = w.startManager()
	l.expectFor(30*time.Second, "held and not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	says(corev1.ConditionTrue, "kubelet is posting ready status")
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if p := w.originalPod(); p == nil || isHeld(p) || w.countTrace("Off") != 0 {
		t.Errorf("the pod is %v, with %d Off commands", p, w.countTrace("Off"))
	}
}
