// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

// The tests in this file upgrade the manager during an incident that the fifth release, commit 1cab1dd9, stored
// (test/compat). They name each open incident as stored.json does.

const fifthRelease = "1cab1dd9"

func TestStoredByFifthReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, fifthRelease, map[string]string{
		"one hold was refused":     "host-2-c413668f-1-s1",
		"the host was isolated":    "host-2-e149a06d-1-s8",
		"the runtime was down":     "host-2-4b3fa9c7-1-s9",
		"the application was down": "host-2-cd849cc4-1-s10",
	}, checkHoldLastsUntilTheKubeletReturns)
}

func TestStoredByFifthReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, fifthRelease, map[string]string{
		"it is suspected":           "host-2-e149a06d-1-s7",
		"its device did not answer": "host-2-cd849cc4-1-s2",
	}, checkLostHostIsFenced)
}

func TestStoredByFifthReleaseProofReleasesThePod(t *testing.T) {
	withStored(t, fifthRelease, map[string]string{"after a shutdown": "host-2-e149a06d-1-s3"}, checkStoredProofReleases)
}

func checkStoredProofReleases(t *testing.T, w *testCluster) {
	w.holdPod()
	w.fenceHost()
	w.startUpgraded().waitFor("the volume is detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
	w.notFencedAgain(t)
}

func TestStoredByFifthReleaseOwedPowerComesBack(t *testing.T) {
	withStored(t, fifthRelease, map[string]string{
		"Off is intended": "host-2-41331c0e-1-s4",
		"On is intended":  "host-2-41331c0e-1-s5",
	}, checkOwedPowerComesBack)
}

func TestStoredByFifthReleaseRecoveryGoesOnWhileTheHostBoots(t *testing.T) {
	withStored(t, fifthRelease, map[string]string{"after a second attempt": "host-2-cdf279fe-1-s6"}, func(t *testing.T, w *testCluster) {
		w.hangHost()
		w.leaveRecovering()
		w.bmc.SetPower(fencing.PowerOn)
		l := w.startUpgraded()
		l.startSuccessors(w.guardedApps...)
		l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
		l.checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}

// The incident of a host on Ceph that has died with its BMC. Each has journalVersion 4.
const (
	storedDarkBanIntended  = "host-1-9838f03f-1-s11"
	storedDarkBanRequested = "host-1-9838f03f-1-s12"
	storedDarkProven       = "host-1-9838f03f-1-s13"
	storedDarkRecovering   = "host-1-9838f03f-1-s14"
	storedDarkResolved     = "host-1-9838f03f-1-s15"
	storedDarkBanLifting   = "host-1-9838f03f-1-s16"
)

// newStoredDarkCluster returns a cluster with one of those incidents. Host a hangs, and has no fence device.
func newStoredDarkCluster(t *testing.T, incident string) *testCluster {
	t.Helper()
	w := newBlocklistCluster(t)
	profile := w.profile()
	profile.Spec.Levels[0].Methods[0].Name = "blocklist" // as in the stored incidents
	w.must(w.admin.Update(w.ctx(), profile))
	// Silence counts only for a host that has answered before.
	earlier := w.startManager()
	earlier.observeHealthy()
	earlier.stop()
	w.hangHost()
	w.storeIncident(w.releasedIncident(fifthRelease, incident,
		"10.90.0.101", lostIP,
		"ceph.lab.holdfast.dev", "csi.example.com",
		"holdfast-host-1-9838f03f-1-8d5fb770-1", w.name+"-ban",
		"26ae2177-42a1-42e0-9087-67a515d4de94/ceph-6246-0", string(w.firstPod.UID)+"/"+*w.attachment().Spec.Source.PersistentVolumeName))
	return w
}

// createProvingFence creates the NetworkFence of the stored ban, with the metadata that the fifth release gave it.
func (w *testCluster) createProvingFence(state string) *unstructured.Unstructured {
	w.t.Helper()
	fence := w.createNetworkFence(state)
	fence.SetLabels(map[string]string{"guard.holdfast.dev/fence": "true"})
	fence.SetAnnotations(map[string]string{"guard.holdfast.dev/fenced-boot": w.nodeName("a") + "/" + machine + "/boot-1"})
	w.must(w.admin.Update(w.ctx(), fence))
	return fence
}

// checkReleasedByBan expects that the pod goes, with the ban as the proof.
func (l *managerProcess) checkReleasedByBan() {
	l.t.Helper()
	l.waitFor("the pod is released", stepIs(l.testCluster, v1alpha1.StepRecovering))
	if proof := l.incident().Status.Proof; !proof.Blocklist || l.originalPod() != nil {
		l.t.Errorf("the pod is left, or the proof is %+v\n%s", proof, l.describe())
	}
}

func TestStoredByFifthReleasePendingBanIsProofOnceConfirmed(t *testing.T) {
	t.Parallel()
	for name, incident := range map[string]string{"intended": storedDarkBanIntended, "requested": storedDarkBanRequested} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newStoredDarkCluster(t, incident)
			w.holdPod()
			w.taintFenced()
			fence := w.createProvingFence("Fenced")
			l := w.startUpgraded()
			l.expectFor(3*time.Second, "nothing is proven without csi-addons", w.unproven)
			w.patch(fence, banConfirmed)
			l.checkReleasedByBan()
		})
	}
}

func TestStoredByFifthReleaseBanReleasesThePod(t *testing.T) {
	t.Parallel()
	w := newStoredDarkCluster(t, storedDarkProven)
	w.holdPod()
	w.taintFenced()
	w.patch(w.createProvingFence("Fenced"), banConfirmed)
	w.startUpgraded().checkReleasedByBan()
	if w.countTrace("create NetworkFence") != 0 {
		t.Errorf("the host was banned again\n%s", w.describe())
	}
}

func TestStoredByFifthReleaseBanLastsWhileItsBootRuns(t *testing.T) {
	t.Parallel()
	for name, incident := range map[string]string{"recovering": storedDarkRecovering, "resolved": storedDarkResolved} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newStoredDarkCluster(t, incident)
			w.taintFenced(outOfServiceTaint)
			w.leaveMoved()
			fence := w.createProvingFence("Fenced")
			w.patch(fence, banConfirmed)
			l := w.startUpgraded()
			l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
			w.set(func() {
				w.kernelRuns = true
				w.kubeletRuns["a"] = true
			})
			l.expectFor(3*time.Second, "the ban stays while its boot runs", w.isKeptOut(fence, "Fenced"))
			w.rebootHost()
			l.checkBanEnds(fence)
		})
	}
}

func TestStoredByFifthReleaseLiftingOfBanIsAwaited(t *testing.T) {
	t.Parallel()
	w := newStoredDarkCluster(t, storedDarkBanLifting)
	w.taintFenced(outOfServiceTaint)
	w.leaveMoved()
	w.rebootHost()
	fence := w.createProvingFence("Unfenced")
	w.patch(fence, banConfirmed)
	w.startUpgraded().checkBanEnds(fence)
}
