// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// The stories of test/model/scenario show what the engine decides. These tests show that it gets its evidence from real objects.

func (w *testCluster) patch(o client.Object, patch string) {
	w.t.Helper()
	w.must(w.admin.Patch(w.ctx(), o, mergePatch(patch), client.FieldValidation("Strict")))
}

func (w *testCluster) nextSays(words string) func() bool {
	return func() bool { return strings.Contains(w.incident().Status.Next, words) }
}

func (w *testCluster) isNotSwitchedOff() bool { return w.countTrace("Off") == 0 }

func (w *testCluster) isReleased() bool { return w.originalPod() == nil }

func TestHostWhosePodHasNoOtherHostIsPowerCycledLate(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t, func(w *testCluster) {
		w.patch(w.profile(), `{"spec":{"awaitRebootSeconds":25}}`)
		w.patch(w.node("b"), `{"spec":{"unschedulable":true}}`)
	})
	l.waitFor("status says why the fence waits", w.nextSays(w.nodeName("b")+" is cordoned"))
	l.expectFor(15*time.Second, "not switched off", w.isNotSwitchedOff)
	l.waitFor("the host is switched off and on", w.hasPowerAgain)
}

func TestHostIsFencedOnceAnotherHostFits(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t, func(w *testCluster) { w.patch(w.node("b"), `{"spec":{"unschedulable":true}}`) })
	l.waitFor("status says why the fence waits", w.nextSays("is cordoned"))
	w.patch(w.node("b"), `{"spec":{"unschedulable":false}}`)
	l.waitFor("the pod is released", w.isReleased)
}

// TestOutOfServiceTaintOfOthersStays: an administrator has set the very taint that Holdfast would set.
func TestOutOfServiceTaintOfOthersStays(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t)
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	w.patch(w.node("a"), `{"spec":{"taints":[{"key":"node.kubernetes.io/out-of-service","value":"nodeshutdown","effect":"NoExecute"}]}}`)
	l.waitFor("the host is switched on", w.hasPowerAgain)
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if taints := w.node("a").Spec.Taints; len(taints) != 1 || taints[0].Key != v1alpha1.TaintOutOfService {
		t.Errorf("the Node has the taints %v, want the administrator's alone", taints)
	}
}

func TestStatusNamesWhatKeepsTheSuccessorAway(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t, func(w *testCluster) { w.detachBlocked = true })
	l.waitFor("the pod is released", w.isReleased)
	attachment := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: w.name + w.guardedApps[0].volume(w)}}
	w.must(w.admin.Status().Patch(t.Context(), attachment, mergePatch(`{"status":{"attached":true,"detachError":{"message":"the array is busy"}}}`)))
	l.waitFor("status has the driver's error", w.nextSays("the array is busy"))

	w.detachBlocked = false
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	set := &appsv1.StatefulSet{}
	w.must(w.admin.Get(t.Context(), client.ObjectKey{Namespace: w.name, Name: "db"}, set))
	set.Spec.Template.Spec.Volumes = w.firstPod.Spec.Volumes
	w.create(&corev1.Pod{Spec: set.Spec.Template.Spec, ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "db-0", Labels: w.firstPod.Labels, OwnerReferences: w.firstPod.OwnerReferences},
		Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "1 Insufficient memory."}}}})
	l.waitFor("status has the scheduler's words", w.nextSays("1 Insufficient memory"))
}

// TestPodThatCannotEnd deletes a pod whose kubelet reports and never ends it.
func TestPodThatCannotEnd(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	w.clock.SetTime(time.Now()) // the API server dates the deletion
	l := w.startManager()
	l.observeHealthy()
	w.must(w.admin.Delete(t.Context(), w.originalPod(), client.GracePeriodSeconds(1)))
	w.clock.SetTime(time.Now().Add(10 * time.Second))
	l.expectFor(70*time.Second, "nothing is held or switched off by default", func() bool { return len(w.incidents()) == 0 && w.isNotSwitchedOff() })
	l.reconcileApps()
	if f := w.app().Status.Findings; !strings.Contains(fmt.Sprint(f), v1alpha1.ReasonPodCannotEnd) {
		t.Errorf("the app's findings are %v", f)
	}
	w.patchApp(w.guardedApps[0], `{"spec":{"onApplicationFailure":{"whenPodCannotEnd":"Fence"}}}`)
	l.waitFor("the host is switched off", func() bool { return w.countTrace("Off done") == 1 })
	w.hangHost()
	l.waitFor("the pod is released", w.isReleased)
}

// TestDeadHypervisorHasAWayOut: the device refuses or ignores the Off command, and goes on reading On.
func TestDeadHypervisorHasAWayOut(t *testing.T) {
	t.Parallel()
	deselect := func(w *testCluster) {
		w.patch(w.profile(), `{"spec":{"nodeSelector":{"matchLabels":{"rack":"other"}}}}`)
	}
	unlist := func(w *testCluster) {
		w.editProfile(func(m *v1alpha1.FencingMethod) { m.IPMI.Hosts[0].NodeName = w.nodeName("b") })
	}
	for name, c := range map[string]struct {
		fault   fake.Fault
		takeOut func(*testCluster)
	}{
		"refused, and the host is deselected": {fake.FaultUnsupported, deselect},
		"ignored, and the host is deselected": {fake.FaultIgnore, deselect},
		"ignored, and the host is unlisted":   {fake.FaultIgnore, unlist},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, l := newHungCluster(t, func(w *testCluster) {
				w.patchApp(w.guardedApps[0], `{"spec":{"onHostLoss":{"minimumProof":"Attested"}}}`)
				w.patch(w.profile(), `{"spec":{"minimumProof":"Attested"}}`)
				w.bmc.SetFault(c.fault)
			})
			l.waitFor("the command is given", func() bool { return w.countTrace("Off done") > 0 })
			w.create(&v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-word"}, Spec: v1alpha1.HostAttestationSpec{
				NodeName: w.nodeName("a"), BootID: "boot-1", Reason: "its hypervisor has burnt down", ExpiresInSeconds: 3600}})
			l.expectFor(10*time.Second, "held while the device reads On", func() bool { return isHeld(w.originalPod()) })
			w.observers = nil // the simulated device still says On, which the invariants take for the truth
			c.takeOut(w)
			l.waitFor("the pod is released", w.isReleased)
		})
	}
}
