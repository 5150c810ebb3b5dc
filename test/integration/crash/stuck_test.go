// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/teardown"
)

// newStuckCluster returns a cluster whose app asks for a fence if its pod cannot end, or its volume stays mounted.
func newStuckCluster(t *testing.T) *testCluster {
	t.Helper()
	w := newTestCluster(t, func(g *v1alpha1.GuardedStatefulApp) {
		g.Spec.OnApplicationFailure.WhenPodCannotEnd = v1alpha1.PodCannotEndFence
	})
	w.clock.SetTime(time.Now()) // the API server dates pods and their deletion
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: *w.attachment().Spec.Source.PersistentVolumeName}}
	w.patch(volume, `{"spec":{"claimRef":{"namespace":"`+w.name+`","name":"data-db-0"}}}`)
	return w
}

// addWaitingPod creates a pod on host b that waits for the volume of the first app.
func (w *testCluster) addWaitingPod(name string) *corev1.Pod {
	w.t.Helper()
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: name}, Spec: *w.firstPod.Spec.DeepCopy()}
	p.Spec.NodeName = w.nodeName("b")
	w.must(w.admin.Create(w.ctx(), p))
	return p
}

// endPod removes a pod's object, as its kubelet does when the pod has ended.
func (w *testCluster) endPod(p *corev1.Pod) {
	w.t.Helper()
	w.must(w.admin.Delete(w.ctx(), p, client.GracePeriodSeconds(0)))
}

// expectFenceOnlyAfter checks that host a is left alone for this long, and is switched off if nothing has changed by then.
func (l *managerProcess) expectFenceOnlyAfter(d time.Duration) {
	l.t.Helper()
	const watched = 5 * time.Second // at the beginning, and shortly before the end
	leftAlone := func() bool {
		return !slices.ContainsFunc(l.incidents(), func(h v1alpha1.HostIncident) bool { return !h.Status.Step.Over() })
	}
	l.expectFor(watched, "the host has no incident at first", leftAlone)
	l.advanceClock(d - 3*watched)
	l.expectFor(watched, "the host has no incident before its time is over", leftAlone)
	l.advanceClock(watched)
	l.waitFor("the host is switched off", func() bool { return l.countTrace("Off done") > 0 })
}

// A kubelet gives a terminating pod its whole grace period, however long ago the deletion was (calculateEffectiveGracePeriod in
// pkg/kubelet/pod_workers.go).
func TestReturningKubeletGetsTheWholeGracePeriod(t *testing.T) {
	t.Parallel()
	const grace = 5 * time.Minute
	w := newStuckCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.must(w.admin.Delete(t.Context(), w.originalPod(), client.GracePeriodSeconds(int64(grace.Seconds()))))
	w.stopKubelet()
	l.waitFor("the pod is held", stepIs(w, v1alpha1.StepHolding))
	w.advanceClock(2 * grace)

	w.set(func() { w.kubeletRuns["a"] = true })
	l.waitFor("the host returns", stepIs(w, v1alpha1.StepClosed))
	l.expectFenceOnlyAfter(grace + verdict.StuckAfter)
}

// In every move the successor waits a moment for the unmount. The attachment outlasts that wait if a pod returns to the host.
func TestEachWaitForAVolumeHasItsOwnTime(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(l *managerProcess, waiting *corev1.Pod){
		"a pod uses the volume on the host in between": func(l *managerProcess, _ *corev1.Pod) {
			returned := l.startPod(l.statefulSet(), "a", podIP)
			l.reconcileHost()
			l.advanceClock(30 * time.Minute)
			l.endPod(returned)
		},
		"another pod waits, and the manager has not looked in between": func(l *managerProcess, waiting *corev1.Pod) {
			l.endPod(waiting)
			l.advanceClock(30 * time.Minute)
			l.addWaitingPod("second")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newStuckCluster(t)
			l := w.startManager()
			l.observeHealthy()
			w.endPod(w.originalPod())
			waiting := w.addWaitingPod("first")
			l.reconcileHost()
			interrupt(l, waiting)
			l.expectFenceOnlyAfter(verdict.StuckAfter)
		})
	}
}

// reversedPods lists pods in the opposite order, as a cache may.
type reversedPods struct{ client.Reader }

func (r reversedPods) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := r.Reader.List(ctx, list, opts...)
	if pods, ok := list.(*corev1.PodList); ok {
		slices.Reverse(pods.Items)
	}
	return err
}

func TestWaitOfSeveralPodsIsTheSameInAnyOrder(t *testing.T) {
	t.Parallel()
	w := newStuckCluster(t)
	w.endPod(w.originalPod())
	w.addWaitingPod("first")
	w.addWaitingPod("second")
	l := w.startManager()
	one, stuck := teardown.StuckVolume(t.Context(), l.cache, w.attachment())
	other, _ := teardown.StuckVolume(t.Context(), reversedPods{l.cache}, w.attachment())
	if !stuck || one.Key != other.Key {
		t.Errorf("the wait is %+v in one order, and %+v in the other", one, other)
	}
}
