// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

func TestRefusedWriteShowsAsUnprotected(t *testing.T) {
	const refused = v1alpha1.ReasonWriteRefused
	for object, reason := range map[string]string{"app": v1alpha1.ReasonPodsUnlabelled, "db-0": v1alpha1.ReasonPodsUnlabelled,
		"shop": refused, "pv-1": refused, "csi.example.com": refused} {
		t.Run(object, func(t *testing.T) {
			s := apptest.NewCluster()
			s.StartPod()
			s.Refused = []string{"update " + object}
			out := s.Reconcile(t)
			if !errors.Is(out.Err, fakeapi.ErrDenied) {
				t.Errorf("the reconcile ends with %v, so it is not tried again", out.Err)
			}
			out.Err = nil
			out.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionFalse, reason, fakeapi.Denial)
			if len(out.Reconciler.Prober.Targets("node-1")) != 1 {
				t.Error("the pod is not probed")
			}
			out.Reconciler.Client = out.WithWatch
			out.Reconcile()
			out.ExpectCondition(v1alpha1.ConditionProtected, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective)
		})
	}
}

func TestAppNamesRefusalAtGate(t *testing.T) {
	s := apptest.NewCluster()
	s.Pod.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	out := s.Reconcile(t)
	out.Reconciler.GateRefusal = func(*corev1.Pod) string { return fakeapi.Denial }
	out.Reconcile()
	out.ExpectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionFalse, v1alpha1.ReasonFindings, "pod db-0 waits", fakeapi.Denial)
}
