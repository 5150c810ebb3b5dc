// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"context"
	"net"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestHealthNamesCrashedContainer(t *testing.T) {
	for name, state := range map[string]corev1.ContainerState{
		"just exited":      {Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}},
		"waits to restart": {Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.StartPod()
			s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "db", State: state}}
			s.Reconcile(t).ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionUnknown, v1alpha1.ReasonNotProbed,
				"container db of db-0 has exited", "kubectl logs -n shop db-0 -c db")
		})
	}
}

func TestHealthIgnoresKernelOfHungHost(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
	s.StartPod()
	saw := s.Reconcile(t)
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		t.Cleanup(func() { there.Close() })
		return here, nil
	}, func() bool { return saw.App.Status.Healthy == "1/1" })

	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-boot-1"},
		Spec:   v1alpha1.HostIncidentSpec{NodeName: "node-1"},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding, Verdict: verdict.Hung.String()}}
	if err := saw.Create(t.Context(), incident); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	saw.ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionFalse, v1alpha1.ReasonProbesFail, "0/1 pods",
		"only its kernel accepts")
}
