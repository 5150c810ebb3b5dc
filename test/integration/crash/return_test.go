// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A new machine registers under the name of one that is proven gone, and gets the waiting pod before the manager looks.
func TestPodOfANewMachineDoesNotKeepTheOldIncidentOpen(t *testing.T) {
	t.Parallel()
	w := newCloudCluster(t, "")
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	l.waitFor("the pod is held", w.unproven)
	w.reportGone("now", w.node("a").UID, w.clock.Now())
	l.waitFor("the pod is released and detached", stepIs(w, v1alpha1.StepRecovering))

	lost := w.node("a")
	w.must(w.admin.Delete(t.Context(), lost))
	namesake := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: lost.Name, Labels: w.label()}, Status: lost.Status}
	namesake.Spec.ProviderID, namesake.Status.NodeInfo.SystemUUID = "aws:///zone-a/i-0b", "second-machine"
	w.create(namesake)
	w.rebootHost()
	w.startPod(w.statefulSet(), "a", podIP)
	l.waitFor("the incident ends", stepIs(w, v1alpha1.StepClosed))
	if p := w.podNamed("db-0"); p == nil || isHeld(p) {
		t.Errorf("the new machine's pod is deleted or held\n%s", w.describe())
	}
}

// rebootWithTolerantPod proves the loss of host a, and boots it again before its pod is released. The pod tolerates every taint,
// although its template does not, so the new boot starts it.
func rebootWithTolerantPod(t *testing.T) *managerProcess {
	t.Helper()
	w := newTestCluster(t)
	p := w.originalPod()
	p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{Operator: corev1.TolerationOpExists})
	w.must(w.admin.Update(t.Context(), p))
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	l.waitFor("the proof is journalled", func() bool { return w.incident().Status.Proof != nil })
	w.rebootHost()
	return l
}

func TestPodThatTheNewBootHasStartedIsLeftToRun(t *testing.T) {
	t.Parallel()
	l := rebootWithTolerantPod(t)
	l.waitFor("the host returns", stepIs(l.testCluster, v1alpha1.StepClosed))
	if p := l.originalPod(); p == nil || p.DeletionTimestamp != nil || isHeld(p) || l.beingDetached() || len(l.node("a").Spec.Taints) > 0 {
		t.Errorf("the pod, its volume or its Node is not as before the incident\n%s", l.describe())
	}
}

func TestPodOfAFailedNewBootIsReleasedByAProofOfThatBoot(t *testing.T) {
	t.Parallel()
	l := rebootWithTolerantPod(t)
	l.cutPower()
	l.waitFor("the pod is released", func() bool { return l.originalPod() == nil })
	for _, h := range l.incidents() {
		if proof := h.Status.Proof; proof != nil && proof.BootID == "boot-2" {
			return
		}
	}
	t.Errorf("the pod was released without a proof of the new boot\n%s", l.describe())
}
