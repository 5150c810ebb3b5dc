// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"net"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestWaitingCopyHindersNoRecycling(t *testing.T) {
	c := newRecycleTest(t, (*apptest.Cluster).AddWaitingCopy)
	c.awaitKnownPods(1)
	c.scaleTo(3)
	c.awaitStatus("a round for the new pod to end", roundEnded)
}

// The alerts for an app that is down or unprotected read ApplicationHealthy and Protected.
func TestWaitingCopyChangesOnlyReady(t *testing.T) {
	play := func(change func(*apptest.Cluster)) *apptest.Outcome {
		s := apptest.NewCluster()
		s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
		s.StartPod()
		change(s)
		saw := s.Reconcile(t)
		saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
			here, there := net.Pipe()
			t.Cleanup(func() { there.Close() })
			return here, nil
		}, func() bool { return strings.HasPrefix(saw.App.Status.Healthy, "1/") })
		return saw
	}
	alone := play(func(*apptest.Cluster) {}).App.Status
	saw := play((*apptest.Cluster).AddWaitingCopy)
	for _, c := range alone.Conditions {
		if c.Type != v1alpha1.ConditionReady {
			saw.ExpectCondition(c.Type, c.Status, c.Reason)
		}
	}
	saw.ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionTrue, v1alpha1.ReasonProbesPass, "1/2")
	saw.ExpectCondition(v1alpha1.ConditionReady, metav1.ConditionFalse, v1alpha1.ReasonNotAllWell,
		"1/2 pods pass their probes, and pod db-1 waits as a copy, which would write to the same files. Scale the workload down, or delete the copy.")
	if now := saw.App.Status; now.Verdict != alone.Verdict || len(now.Members) != 1 {
		t.Errorf("the verdict is %s, and the members are %+v", now.Verdict, now.Members)
	}
}
