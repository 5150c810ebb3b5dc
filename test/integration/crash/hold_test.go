// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// holdAfter lets the kubelet die, and calls change between the reading of the pod and its first hold. It returns how many holds
// were sent until the pod had the label.
func (w *testCluster) holdAfter(change func()) (holds int) {
	l := w.startManager()
	l.observeHealthy()
	w.observe(func(o operation) {
		p, ok := o.object.(*corev1.Pod)
		if !ok || o.done || o.what != "patch Pod" || p.Labels[v1alpha1.LabelHold] == "" || w.originalPod().Labels[v1alpha1.LabelHold] != "" {
			return
		}
		if holds++; holds == 1 {
			change()
		}
	})
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return w.originalPod().Labels[v1alpha1.LabelHold] != "" })
	return holds
}

func TestHoldKeepsAConcurrentFinalizer(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	holds := w.holdAfter(func() {
		w.must(w.admin.Patch(w.ctx(), w.originalPod(), mergePatch(`{"metadata":{"finalizers":["example.com/theirs"]}}`)))
	})
	if p := w.originalPod(); holds != 1 || !isHeld(p) || !slices.Contains(p.Finalizers, "example.com/theirs") {
		t.Errorf("after %d holds, the pod has the finalizers %v", holds, p.Finalizers)
	}
}

func TestHoldOfAPodThatBeginsToTerminate(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	if holds := w.holdAfter(func() { w.must(w.admin.Delete(w.ctx(), w.originalPod())) }); holds != 2 {
		t.Errorf("%d holds were sent, want one with the finalizer and one without", holds)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if strings.Contains(strings.Join(w.events, "\n"), v1alpha1.ReasonWriteRefused) {
		t.Error("the outdated hold was reported as a refusal")
	}
}
