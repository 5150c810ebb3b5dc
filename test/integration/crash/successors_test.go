// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func (w *testCluster) enforcePodSecurity(level string) {
	w.t.Helper()
	w.patch(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: w.name}}, `{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"`+level+`"}}}`)
}

func restrict(w *testCluster) { w.enforcePodSecurity("restricted") }

// nextPod returns the successor of the first pod, on host b.
func (w *testCluster) nextPod() *corev1.Pod {
	first := w.firstPod.DeepCopy()
	first.Spec.NodeName = w.nodeName("b")
	return &corev1.Pod{Spec: first.Spec,
		ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: first.Name, Labels: first.Labels, OwnerReferences: first.OwnerReferences}}
}

// expectQuoted checks that incident and app have Kubernetes' words, while the host is away and after its incident has closed.
func (l *managerProcess) expectQuoted(words string) {
	l.t.Helper()
	quoted := func() bool {
		l.reconcileApps()
		c := meta.FindStatusCondition(l.app().Status.Conditions, v1alpha1.ConditionApplicationHealthy)
		return l.nextSays(words)() && c.Reason == v1alpha1.ReasonPodNotStarted && strings.Contains(c.Message, words)
	}
	l.waitFor("incident and app say "+words, quoted)
	l.rebootHost()
	l.waitFor("the incident is closed", stepIs(l.testCluster, v1alpha1.StepClosed))
	l.expectFor(15*time.Second, "the closed incident and the app say "+words, func() bool { return quoted() && !l.saysRecovered() })
	if taints := l.node("a").Spec.Taints; len(taints) > 0 {
		l.t.Errorf("the host is back, and keeps the taints %v", taints)
	}
}

func (w *testCluster) saysRecovered() bool {
	return meta.IsStatusConditionTrue(w.incident().Status.Conditions, v1alpha1.ConditionRecovered)
}

func TestSuccessorWithoutImageIsReported(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t)
	l.waitFor("the host is switched on", w.hasPowerAgain)
	next := w.nextPod()
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: "not found"}}
	next.Status = corev1.PodStatus{Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{Name: "db", State: waiting}}}
	w.create(next)
	l.expectQuoted("ImagePullBackOff: not found")
}

func TestPodWithoutSuccessorSurvivesReboot(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t, restrict)
	l.expectFor(40*time.Second, "the host keeps its power", func() bool { return w.countTrace("Off") == 0 })
	l.waitFor("the incident says why it waits", w.nextSays("(SuccessorRefused)"))
	l.reconcileApps()
	if findings := w.app().Status.Findings; !slices.ContainsFunc(findings, func(f v1alpha1.Finding) bool { return f.Reason == v1alpha1.ReasonSuccessorRefused }) {
		t.Errorf("the app has the findings %v", findings)
	}
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if p := w.originalPod(); p == nil || isHeld(p) {
		t.Errorf("after the reboot, the pod is %v", p)
	}
}

// TestRefusedSuccessorIsReportedUntilItServes also changes the leader after the incident has closed.
func TestRefusedSuccessorIsReportedUntilItServes(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t)
	l.waitFor("the host is switched on", w.hasPowerAgain)
	restrict(w)
	var refusal error
	l.waitFor("the API server refuses the successor", func() bool {
		refusal = w.admin.Create(t.Context(), w.nextPod(), client.DryRunAll)
		return refusal != nil
	})
	set := w.statefulSet()
	w.create(&corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "refused"}, Reason: "FailedCreate", Message: refusal.Error(),
		InvolvedObject: corev1.ObjectReference{Kind: "StatefulSet", Namespace: w.name, Name: set.Name, UID: set.UID}})
	l.expectQuoted(`FailedCreate: pods "db-0" is forbidden: violates PodSecurity`)

	l = w.startManager()
	w.enforcePodSecurity("privileged")
	l.waitFor("the API server admits the successor", func() bool { return w.admin.Create(t.Context(), w.nextPod(), client.DryRunAll) == nil })
	w.startPod(set, "a", nextIP)
	l.reconcileApps()
	l.waitFor("the closed incident says that the app serves", w.saysRecovered)
	if w.nextSays("FailedCreate")() {
		t.Error("the incident still quotes the old Event")
	}
}
