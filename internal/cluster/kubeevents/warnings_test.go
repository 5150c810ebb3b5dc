// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package kubeevents_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cluster/kubeevents"
)

func TestNewestWarningLeavesOutTheOutputOfProbes(t *testing.T) {
	live := fake.NewClientBuilder().WithIndex(&corev1.Event{}, "involvedObject.uid", func(o client.Object) []string {
		return []string{string(o.(*corev1.Event).InvolvedObject.UID)}
	})
	for i, e := range []struct{ namespace, pod, kind, reason string }{
		{"shop", "u", "Warning", "FailedAttachVolume"}, {"shop", "u", "Warning", "FailedMount"}, {"shop", "u", "Warning", "Unhealthy"},
		{"shop", "u", "Normal", "Pulling"}, {"shop", "other", "Warning", "BackOff"}, {"payroll", "u", "Warning", "Forged"},
	} {
		live.WithObjects(&corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: e.namespace, Name: e.reason}, Type: e.kind, Reason: e.reason, Message: "why",
			InvolvedObject: corev1.ObjectReference{UID: types.UID(e.pod)}, LastTimestamp: metav1.Unix(int64(1000+i), 0)})
	}
	if got := kubeevents.NewestWarning(t.Context(), live.Build(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", UID: "u"}}); got != "FailedMount: why" {
		t.Errorf("the Warning is %q", got)
	}
}
