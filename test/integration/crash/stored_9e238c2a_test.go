// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

// The tests in this file upgrade the manager during an incident that the fourth release, commit 9e238c2a, stored
// (test/compat). They name each open incident as stored.json does.

const fourthRelease = "9e238c2a"

// withStored runs a test for each of these incidents of a release, by its description.
func withStored(t *testing.T, commit string, incidents map[string]string, test func(*testing.T, *testCluster)) {
	t.Helper()
	t.Parallel()
	for name, incident := range incidents {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			w.storeIncident(w.releasedIncident(commit, incident))
			test(t, w)
		})
	}
}

func TestStoredByFourthReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, fourthRelease, map[string]string{
		"all pods are held":    "host-2-65c31712-1-12",
		"one hold was refused": "host-2-017138d9-1-13",
	}, checkHoldLastsUntilTheKubeletReturns)
}

func checkHoldLastsUntilTheKubeletReturns(t *testing.T, w *testCluster) {
	w.holdPod()
	w.stopKubelet()
	l := w.startUpgraded()
	allHeld := func() bool {
		return !slices.ContainsFunc(w.guardedApps, func(a guardedApp) bool { return !isHeld(w.originalPodOf(a)) })
	}
	l.waitFor("all are held, and no write fails", func() bool { return allHeld() && len(w.incident().Status.FailedActions) == 0 })
	l.expectFor(3*time.Second, "held, and not switched off", func() bool { return allHeld() && w.isNotSwitchedOff() })
	w.set(func() { w.kubeletRuns["a"] = true })
	l.checkCloses()
	if p := w.originalPod(); p == nil || isHeld(p) {
		t.Errorf("the pod of a healthy host: %v", p)
	}
}

func TestStoredByFourthReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, fourthRelease, map[string]string{
		"it is suspected":                       "host-2-be1df624-1-25",
		"it has announced its shutdown":         "host-1-dc391251-1-26",
		"it had no fencing method":              "host-2-be1df624-1-27",
		"it had no method, and a refused write": "host-2-017138d9-1-28",
	}, checkLostHostIsFenced)
}

func checkLostHostIsFenced(t *testing.T, w *testCluster) {
	w.holdAllPods()
	w.cutPower()
	w.startUpgraded().waitFor("the volumes are detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
}

func TestStoredByFourthReleaseFenceIsCompleted(t *testing.T) {
	withStored(t, fourthRelease, map[string]string{
		"Off was accepted":                   "host-2-65c31712-1-14",
		"Off is intended, and a write fails": "host-2-017138d9-1-15",
		"Off is intended after a shutdown":   "host-1-dc391251-1-16",
	}, checkFenceIsCompleted)
}

func checkFenceIsCompleted(t *testing.T, w *testCluster) {
	accepted := w.incident().Status.Attempts[0].State == v1alpha1.AttemptAccepted
	w.holdAllPods()
	w.fenceHost()
	w.startUpgraded().waitFor("the volumes are detached", stepIs(w, v1alpha1.StepRecovering))
	status := w.incident().Status
	if status.Proof == nil || status.Proof.Strength != v1alpha1.ProofPowerOff || len(status.FailedActions) != 0 ||
		slices.ContainsFunc(w.guardedApps, func(a guardedApp) bool { return w.originalPodOf(a) != nil }) {
		t.Errorf("a pod is left, a write fails, or the proof is %+v\n%s", status.Proof, w.describe())
	}
	if accepted {
		w.notFencedAgain(t)
	}
}

func TestStoredByFourthReleaseReleasingDetachesTheVolumes(t *testing.T) {
	withStored(t, fourthRelease, map[string]string{"the pods are released": "host-2-017138d9-1-29"}, func(t *testing.T, w *testCluster) {
		w.fenceHost(outOfServiceTaint)
		w.releaseAllPods()
		w.startUpgraded().waitFor("the volumes are detached", stepIs(w, v1alpha1.StepRecovering))
		w.checkAllReleased(t)
		w.notFencedAgain(t)
	})
}

func TestStoredByFourthReleaseRecoveryEndsWithTheNextBoot(t *testing.T) {
	withStored(t, fourthRelease, map[string]string{
		"no successor serves":           "host-2-65c31712-1-19",
		"writes had been refused":       "host-2-017138d9-1-20",
		"the pod had ended by shutdown": "host-1-dc391251-1-21",
		"the successors serve":          "host-2-65c31712-1-22",
	}, func(t *testing.T, w *testCluster) {
		w.leaveRecovering()
		l := w.startUpgraded()
		l.startSuccessors(w.guardedApps...)
		l.waitFor("the successors serve", stepIs(w, v1alpha1.StepResolved))
		l.expectFor(2*time.Second, "a host that was found off stays off", func() bool { return w.bmc.Power() == fencing.PowerOff })
		l.checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}

// TestStoredByFourthReleaseOwedPowerComesBack has a drained host, which was fenced for its last attachment.
func TestStoredByFourthReleaseOwedPowerComesBack(t *testing.T) {
	withStored(t, fourthRelease, map[string]string{
		"Off is intended": "host-1-ce7accba-1-17",
		"Off is settled":  "host-1-ce7accba-1-18",
		"On is intended":  "host-1-ce7accba-1-23",
		"On was accepted": "host-1-ce7accba-1-24",
	}, checkOwedPowerComesBack)
}

func checkOwedPowerComesBack(t *testing.T, w *testCluster) {
	status := w.incident().Status
	w.hangHost() // it answers again only after its next boot
	w.fenceHost()
	if w.releasePod(); status.Proof != nil {
		w.removeAttachment(w.attachment().Name)
	}
	wantOn := 1
	if status.PowerBack.State == v1alpha1.PowerBackAccepted {
		w.bmc.SetPower(fencing.PowerOn)
		wantOn = 0
	}
	l := w.startUpgraded()
	l.waitFor("the host has power", func() bool { return w.bmc.Power() == fencing.PowerOn })
	l.expectFor(2*time.Second, "it keeps its power while it boots", func() bool { return w.bmc.Power() == fencing.PowerOn })
	l.checkClosesAfterReboot()
	if n := w.countTrace("On done"); n != wantOn || w.incident().Status.Proof == nil {
		t.Errorf("On was commanded %d times, want %d, after a proof\n%s", n, wantOn, w.describe())
	}
}
