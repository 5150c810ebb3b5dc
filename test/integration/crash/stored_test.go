// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

// The tests in this file upgrade the manager during an incident. The incident was stored by the first release
// (test/compat), and the current controllers continue from its step.

// storedIncident returns the incident that the first release stored at a step, changed to be about host a of this
// cluster.
func (w *testCluster) storedIncident(at v1alpha1.IncidentStep) *v1alpha1.HostIncident {
	w.t.Helper()
	text, err := os.ReadFile("../../compat/testdata/4637911/stored.json")
	w.must(err)
	here := strings.NewReplacer(
		`"host-1"`, `"`+w.nodeName("a")+`"`, "b1dcf7e4-c42e-4c98-91f7-e2c353b0aea1", string(w.node("a").UID),
		"01448c76-59de-4a76-ae45-732e160da5b9", "boot-1", "f6628de453744eaeaf3d29bd7e58f1de", machine,
		`"shop"`, `"`+w.name+`"`, "shop/ledger", w.name+"/db", "ledger", "db",
		"a775b9e1-5755-46bb-848d-dc9386d13368", string(w.firstPod.UID), "10.91.1.3", podIP,
		`"ipmi"`, `"power"`, "10.90.0.201", "bmc-a",
	).Replace(string(text))
	var objects []unstructured.Unstructured
	w.must(json.Unmarshal([]byte(here), &objects))
	for _, o := range objects {
		if step, _, _ := unstructured.NestedString(o.Object, "status", "step"); o.GetKind() != "HostIncident" || step != string(at) {
			continue
		}
		h := &v1alpha1.HostIncident{}
		w.must(runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, h))
		boot := sha256.Sum256([]byte(h.Spec.NodeName + "\n" + h.Spec.BootID))
		h.Name = fmt.Sprintf("%s-%s-%d", h.Spec.NodeName, hex.EncodeToString(boot[:4]), h.Spec.Episode)
		return h
	}
	w.t.Fatalf("no stored incident at step %s", at)
	return nil
}

// newUpgradedCluster returns a cluster in which the first release's manager stopped at a step. The test sets the
// matching state of the host.
func newUpgradedCluster(t *testing.T, at v1alpha1.IncidentStep) *testCluster {
	t.Helper()
	w := newCheckedCluster(t)
	w.storeIncident(w.storedIncident(at))
	return w
}

// storeIncident creates an incident with its status, and sets the clock to just after its last change.
func (w *testCluster) storeIncident(h *v1alpha1.HostIncident) {
	w.t.Helper()
	status := h.DeepCopy().Status
	w.must(w.admin.Create(w.ctx(), h))
	h.Status = status
	w.must(w.admin.Status().Update(w.ctx(), h))
	w.advanceClock(status.LastObserved.Sub(w.clock.Now()) + time.Second)
}

// holdPod adds the stored incident's hold to the pod.
func (w *testCluster) holdPod() {
	w.t.Helper()
	name := w.incident().Name
	w.must(w.admin.Patch(w.ctx(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: w.name}},
		mergePatch(fmt.Sprintf(`{"metadata":{"annotations":{%q:"db-0=%s"}}}`, v1alpha1.AnnotationHeld, name))))
	w.must(w.admin.Patch(w.ctx(), w.originalPod(),
		mergePatch(fmt.Sprintf(`{"metadata":{"labels":{%q:%q},"finalizers":[%q]}}`, v1alpha1.LabelHold, name, v1alpha1.FinalizerHold))))
}

// fenceHost cuts the power of host a, and adds Holdfast's taint and others to its Node.
func (w *testCluster) fenceHost(others ...corev1.Taint) {
	w.t.Helper()
	w.cutPower()
	w.taintFenced(others...)
}

// taintFenced adds Holdfast's taint and others to the Node of host a.
func (w *testCluster) taintFenced(others ...corev1.Taint) {
	w.t.Helper()
	n := w.node("a")
	n.Spec.Taints = append(others, corev1.Taint{Key: v1alpha1.TaintFenced, Value: w.incident().Name, Effect: corev1.TaintEffectNoExecute})
	w.must(w.admin.Update(w.ctx(), n))
}

// releasePod removes the pod of host a, as the manager does after proof.
func (w *testCluster) releasePod() {
	w.t.Helper()
	w.must(w.admin.Delete(w.ctx(), w.firstPod.DeepCopy(), client.GracePeriodSeconds(0)))
}

// startUpgraded starts the current controllers.
func (w *testCluster) startUpgraded() *managerProcess {
	w.t.Helper()
	l := w.startManager()
	l.reconcileApps()
	return l
}

func TestStoredHoldingKeepsThePodWhileItsHostLives(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepHolding)
	w.holdPod()
	w.stopKubelet()
	l := w.startUpgraded()
	l.expectFor(20*time.Second, "held, and its host not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	w.set(func() { w.kubeletRuns["a"] = true })
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if p := w.originalPod(); p == nil || isHeld(p) {
		t.Errorf("the pod of a healthy host: %v", p)
	}
}

func TestStoredHoldingIsFencedWhenItsHostIsLost(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepHolding)
	w.holdPod()
	w.cutPower()
	l := w.startUpgraded()
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	l.reconcileHost()
	w.checkReleased(t)
}

func TestStoredFencingIsCompleted(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepFencing)
	w.holdPod()
	w.fenceHost()
	l := w.startUpgraded()
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	l.reconcileHost()
	w.checkReleased(t)
}

func TestStoredReleasingDetachesTheVolume(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepReleasing)
	w.fenceHost(outOfServiceTaint)
	w.releasePod()
	l := w.startUpgraded()
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	l.reconcileHost()
	w.checkReleased(t)
	w.notFencedAgain(t)
}

func TestStoredRecoveringWaitsForTheSuccessor(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepRecovering)
	w.fenceHost()
	w.releasePod()
	w.removeAttachment(w.name + w.guardedApps[0].volume(w))
	l := w.startUpgraded()
	l.expectFor(5*time.Second, "resolved without a successor", stepIs(w, v1alpha1.StepRecovering))
	w.startSuccessor(w.guardedApps[0], nextIP)
	l.reconcileApps()
	l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
	w.notFencedAgain(t)
}

func TestStoredResolvedWaitsForTheHost(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepResolved)
	w.fenceHost()
	w.releasePod()
	w.removeAttachment(w.name + w.guardedApps[0].volume(w))
	w.startSuccessor(w.guardedApps[0], nextIP)
	l := w.startUpgraded()
	l.expectFor(10*time.Second, "resolved, and off", func() bool { return stepIs(w, v1alpha1.StepResolved)() && w.bmc.Power() == fencing.PowerOff })
	w.notFencedAgain(t)
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if taints := w.node("a").Spec.Taints; len(taints) != 0 {
		t.Errorf("the host is back, and its Node still has taints %v", taints)
	}
}

func TestStoredClosedStaysClosed(t *testing.T) {
	t.Parallel()
	w := newUpgradedCluster(t, v1alpha1.StepClosed)
	w.updateNodeStatus(reportNewBoot)
	l := w.startUpgraded()
	l.expectFor(10*time.Second, "closed, and no other incident", stepIs(w, v1alpha1.StepClosed))
	if isHeld(w.originalPod()) || len(w.node("a").Spec.Taints) != 0 {
		t.Errorf("the pod or the Node of a healthy host was changed\n%s", w.describe())
	}
	w.notFencedAgain(t)
}

// notFencedAgain checks that no further Off is commanded: the first release already had proof.
func (w *testCluster) notFencedAgain(t *testing.T) {
	t.Helper()
	if n := w.countTrace("Off"); n != 0 {
		t.Errorf("Off was commanded %d times again", n)
	}
}
