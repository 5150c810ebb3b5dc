// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
)

// The tests in this file upgrade the manager during an incident that the sixth release, commit d41ea796, stored
// (test/compat). They name each open incident as stored.json does.

const sixthRelease = "d41ea796"

func TestStoredBySixthReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, sixthRelease, map[string]string{
		"the host hung":            "host-1-ae38caf1-1-s1",
		"nothing was known":        "host-2-12cd2ee0-1-s7",
		"the kubelet was down":     "host-2-e5a5f2f4-1-s8",
		"the application was down": "host-2-e5a5f2f4-1-s9",
	}, checkHoldLastsUntilTheKubeletReturns)
}

func TestStoredBySixthReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, sixthRelease, map[string]string{"it is suspected": "host-2-e5a5f2f4-1-s2"}, checkLostHostIsFenced)
}

func TestStoredBySixthReleaseProofReleasesThePod(t *testing.T) {
	withStored(t, sixthRelease, map[string]string{"after an Off command": "host-2-862a61cc-1-s3"}, checkStoredProofReleases)
}

func TestStoredBySixthReleaseOwedPowerComesBack(t *testing.T) {
	withStored(t, sixthRelease, map[string]string{
		"Off is intended":     "host-2-c596c0f6-1-s4",
		"the pod is released": "host-2-862a61cc-1-s5",
	}, checkOwedPowerComesBack)
}

func TestStoredBySixthReleaseResolvedIncidentCloses(t *testing.T) {
	withStored(t, sixthRelease, map[string]string{"after a loss of power": "host-2-a0d46c37-1-s6"}, func(t *testing.T, w *testCluster) {
		w.fenceHost()
		w.leaveMoved()
		w.startUpgraded().checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}
