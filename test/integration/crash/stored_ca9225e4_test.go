// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The tests in this file upgrade the manager during an incident that the third release, commit ca9225e4, stored
// (test/compat).

const thirdRelease = "ca9225e4"

// The open incidents of the third release, by their names in stored.json.
const (
	// A host with volumes on Ceph loses its power.
	storedKubeletDown  = "host-3-dee47762-1-0" // journalVersion 1; step Holding
	storedOffIntended  = "host-3-dee47762-1-1" // journalVersion 1; step Fencing
	storedBanRequested = "host-3-dee47762-1-2" // journalVersion 3; step Releasing
	storedBanInForce   = "host-3-dee47762-1-3" // journalVersion 3; step Recovering
	storedBanLifting   = "host-3-dee47762-1-4" // journalVersion 3; step Resolved
	storedBanLifted    = "host-3-dee47762-1-5" // journalVersion 1; step Resolved

	// A host without a fence device hangs.
	storedSuspected        = "host-4-466d9a85-2-7"  // journalVersion 1
	storedDetachConfirmed  = "host-4-466d9a85-2-8"  // journalVersion 3; step Fencing, and no proof yet
	storedDetachReleasing  = "host-4-466d9a85-2-9"  // journalVersion 3
	storedDetachRecovering = "host-4-466d9a85-2-10" // journalVersion 3
	storedDetachResolved   = "host-4-466d9a85-2-11" // journalVersion 3
)

// What csi-addons writes to a NetworkFence.
const (
	banConfirmed     = `{"status":{"result":"Succeeded","message":"fencing operation successful"}}`
	liftingConfirmed = `{"status":{"result":"Succeeded","message":"unfencing operation successful"}}`
)

var outOfServiceTaint = corev1.Taint{Key: v1alpha1.TaintOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}

// newStoredCephCluster returns a cluster with a stored incident of the host on Ceph.
func newStoredCephCluster(t *testing.T, incident string) *testCluster {
	t.Helper()
	w := newCheckedCluster(t)
	w.must(installNetworkFences())
	w.storeIncident(w.releasedIncident(thirdRelease, incident, "10.90.0.103", lostIP, "holdfast-host-3-dee47762-1-df718922-1", w.name+"-ban"))
	return w
}

// createNetworkFence creates the NetworkFence of the stored ban.
func (w *testCluster) createNetworkFence(state string) *unstructured.Unstructured {
	w.t.Helper()
	fence := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "csiaddons.openshift.io/v1alpha1", "kind": "NetworkFence",
		"spec": map[string]any{"networkFenceClassName": "ceph", "fenceState": state, "cidrs": []any{lostIP + "/32"}}}}
	fence.SetName(w.ban().NetworkFence)
	fence.SetAnnotations(map[string]string{v1alpha1.AnnotationBannedBoot: w.nodeName("a") + "/boot-1"})
	w.create(fence)
	return fence
}

// isKeptOut reports whether the Node is fenced, and its NetworkFence asks for this state.
func (w *testCluster) isKeptOut(fence *unstructured.Unstructured, state string) func() bool {
	return func() bool {
		if w.isDeleted(fence) {
			return false
		}
		asked, _, _ := unstructured.NestedString(fence.Object, "spec", "fenceState")
		_, tainted := findTaint(w.node("a"), v1alpha1.TaintFenced)
		return tainted && asked == state
	}
}

// checkBanEnds expects that a host in a new boot takes no pods until csi-addons has lifted its ban.
func (l *managerProcess) checkBanEnds(fence *unstructured.Unstructured) {
	l.t.Helper()
	l.waitFor("the ban is being lifted", l.isKeptOut(fence, "Unfenced"))
	l.expectFor(3*time.Second, "the host waits for the end of its ban", l.isKeptOut(fence, "Unfenced"))
	l.patch(fence, liftingConfirmed)
	l.checkCloses()
	if !l.isDeleted(fence) {
		l.t.Error("the NetworkFence outlasts its incident")
	}
	l.notFencedAgain(l.t)
}

// leaveMoved sets the state after a failover: the pod and the attachment of host a are gone, and the successor runs.
func (w *testCluster) leaveMoved() {
	w.t.Helper()
	w.releasePod()
	w.removeAttachment(w.attachment().Name)
	w.startSuccessor(w.guardedApps[0], nextIP)
}

func TestStoredByThirdReleaseHoldingLastsUntilTheHostIsLost(t *testing.T) {
	t.Parallel()
	w := newStoredCephCluster(t, storedKubeletDown)
	w.holdPod()
	w.stopKubelet()
	l := w.startUpgraded()
	l.expectFor(10*time.Second, "held, and not switched off", func() bool { return w.unproven() && w.isNotSwitchedOff() })
	w.cutPower()
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
}

func TestStoredByThirdReleaseIntendedOffIsCompleted(t *testing.T) {
	t.Parallel()
	w := newStoredCephCluster(t, storedOffIntended)
	w.holdPod()
	w.fenceHost()
	l := w.startUpgraded()
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	l.reconcileHost()
	w.checkReleased(t)
}

func TestStoredByThirdReleaseRequestedBanComesIntoForce(t *testing.T) {
	t.Parallel()
	w := newStoredCephCluster(t, storedBanRequested)
	w.fenceHost(outOfServiceTaint)
	w.releasePod()
	fence := w.createNetworkFence("Fenced")
	l := w.startUpgraded()
	l.expectFor(2*time.Second, "the ban is not confirmed", w.banIs(v1alpha1.BanRequested))
	w.patch(fence, banConfirmed)
	l.waitFor("the ban is in force", w.banIs(v1alpha1.BanInForce))
	l.waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
	w.notFencedAgain(t)
}

func TestStoredByThirdReleaseBanLastsUntilTheNextBoot(t *testing.T) {
	t.Parallel()
	w := newStoredCephCluster(t, storedBanInForce)
	w.fenceHost(outOfServiceTaint)
	w.leaveMoved()
	fence := w.createNetworkFence("Fenced")
	w.patch(fence, banConfirmed)
	l := w.startUpgraded()
	l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
	l.expectFor(3*time.Second, "the lost boot stays banned", w.isKeptOut(fence, "Fenced"))
	w.rebootHost()
	l.checkBanEnds(fence)
}

func TestStoredByThirdReleaseLiftingOfBanIsAwaited(t *testing.T) {
	t.Parallel()
	w := newStoredCephCluster(t, storedBanLifting)
	w.fenceHost(outOfServiceTaint)
	w.leaveMoved()
	w.rebootHost()
	fence := w.createNetworkFence("Unfenced")
	w.patch(fence, banConfirmed)
	w.startUpgraded().checkBanEnds(fence)
}

func TestStoredByThirdReleaseLiftedBanStaysLifted(t *testing.T) {
	t.Parallel()
	w := newStoredCephCluster(t, storedBanLifted)
	w.fenceHost(outOfServiceTaint)
	w.leaveMoved()
	w.rebootHost()
	w.startUpgraded().checkCloses()
	if w.countTrace("create NetworkFence") != 0 {
		t.Errorf("a NetworkFence was created\n%s", w.describe())
	}
}

// newStoredDetachCluster returns a cluster with a stored incident of the host without a fence device. The host hangs.
func newStoredDetachCluster(t *testing.T, incident string) *testCluster {
	t.Helper()
	w := newDetachCluster(t)
	profile := w.profile()
	profile.Spec.Levels[0].Methods[0].Name = "detach" // as in the stored incidents
	w.must(w.admin.Update(w.ctx(), profile))
	// Silence counts only for a host that has answered before.
	earlier := w.startManager()
	earlier.observeHealthy()
	earlier.stop()
	w.hangHost()
	w.storeIncident(w.releasedIncident(thirdRelease, incident, "enforcing.lab.holdfast.dev", "csi.example.com"))
	return w
}

// leaveDetached sets the state after a confirmed detach: only Holdfast's finalizer keeps the attachment.
func (w *testCluster) leaveDetached() {
	w.t.Helper()
	w.confirmDetach()
	w.must(w.admin.Delete(w.ctx(), w.attachment()))
}

// checkReleasedByDetach expects that the first attempt to detach is the proof, and that pod and attachment go.
func (l *managerProcess) checkReleasedByDetach() {
	l.t.Helper()
	l.waitFor("the pod is released", stepIs(l.testCluster, v1alpha1.StepRecovering))
	status := l.incident().Status
	proof := status.Proof
	if proof == nil || proof.Strength != v1alpha1.ProofDetached || !slices.Equal(proof.Covers, []string{"csi.example.com"}) ||
		len(status.Attempts) != 1 || proof.AttemptID != status.Attempts[0].ID {
		l.t.Errorf("proof %+v by attempts %+v", proof, status.Attempts)
	}
	if l.attachment() != nil || !l.isReleased() {
		l.t.Errorf("the attachment or the pod is still there\n%s", l.describe())
	}
}

func TestStoredByThirdReleaseSuspectedHostIsDetached(t *testing.T) {
	t.Parallel()
	w := newStoredDetachCluster(t, storedSuspected)
	w.holdPod()
	l := w.startUpgraded()
	l.waitFor("the attachment is deleted", w.beingDetached)
	w.confirmDetach()
	l.checkReleasedByDetach()
}

func TestStoredByThirdReleaseConfirmedDetachBecomesProof(t *testing.T) {
	t.Parallel()
	w := newStoredDetachCluster(t, storedDetachConfirmed)
	w.holdPod()
	w.taintFenced()
	w.leaveDetached()
	w.startUpgraded().checkReleasedByDetach()
}

func TestStoredByThirdReleaseReleasingFreesTheAttachment(t *testing.T) {
	t.Parallel()
	w := newStoredDetachCluster(t, storedDetachReleasing)
	w.taintFenced(outOfServiceTaint)
	w.leaveDetached()
	w.releasePod()
	w.startUpgraded().checkReleasedByDetach()
}

func TestStoredByThirdReleaseDetachedHostReturnsOnlyInANewBoot(t *testing.T) {
	t.Parallel()
	for step, incident := range map[string]string{"Recovering": storedDetachRecovering, "Resolved": storedDetachResolved} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			w := newStoredDetachCluster(t, incident)
			w.taintFenced(outOfServiceTaint)
			w.leaveMoved()
			l := w.startUpgraded()
			l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
			w.set(func() { w.kubeletRuns["a"], w.kernelRuns = true, true })
			l.expectFor(3*time.Second, "the host does not return in the same boot", stepIs(w, v1alpha1.StepResolved))
			l.checkClosesAfterReboot()
		})
	}
}
