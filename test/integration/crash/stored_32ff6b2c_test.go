// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The tests in this file upgrade the manager during an incident that the eighth release, commit 32ff6b2c, stored
// (test/compat). They name each open incident as stored.json does.

const eighthRelease = "32ff6b2c"

func TestStoredByEighthReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, eighthRelease, map[string]string{"the kubelet was down": "host-3-9188287b-1-s3"}, checkHoldLastsUntilTheKubeletReturns)
}

func TestStoredByEighthReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, eighthRelease, map[string]string{
		"a list of claims could not be read": "host-1-1541e625-1-s0",
		"its loss was confirmed":             "host-1-ebf160cd-1-s8",
	}, checkLostHostIsFenced)
}

func TestStoredByEighthReleaseFenceIsCompleted(t *testing.T) {
	withStored(t, eighthRelease, map[string]string{"Off is commanded": "host-1-bda65504-1-s1"}, checkFenceIsCompleted)
}

func TestStoredByEighthReleaseProofReleasesThePod(t *testing.T) {
	withStored(t, eighthRelease, map[string]string{"after an Off command": "host-1-bda65504-1-s5"}, checkStoredProofReleases)
}

func TestStoredByEighthReleaseRecoveryEnds(t *testing.T) {
	withStored(t, eighthRelease, map[string]string{
		"after a device's proof":            "host-1-bda65504-1-s6",
		"the attested pod was released":     "host-1-ebf160cd-1-s9",
		"the attested volume was detached":  "host-1-ebf160cd-1-s10",
		"the attested pod served elsewhere": "host-1-ebf160cd-1-s11",
	}, func(t *testing.T, w *testCluster) {
		w.leaveRecovering()
		l := w.startUpgraded()
		l.startSuccessors(w.guardedApps...)
		l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
		l.checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}

func TestStoredByEighthReleaseIncidentWithManyPodsCloses(t *testing.T) {
	withStored(t, eighthRelease, map[string]string{"their template named the node": "host-1-f7469442-1-s7"}, func(t *testing.T, w *testCluster) {
		listed := len(w.incident().Status.Pods)
		w.leaveRecovering()
		w.startUpgraded().checkClosesAfterReboot()
		w.notFencedAgain(t)
		if n := len(w.incident().Status.Pods); n != listed {
			t.Errorf("the incident had %d pods, and has %d now", listed, n)
		}
	})
}
