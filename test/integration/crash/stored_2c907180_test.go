// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
)

// The tests in this file upgrade the manager during an incident that the seventh release, commit 2c907180, stored
// (test/compat). They name each open incident as stored.json does.

const seventhRelease = "2c907180"

func TestStoredBySeventhReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, seventhRelease, map[string]string{
		"the kubelet was down":     "host-1-449f9610-1-s3",
		"the host hung":            "host-1-449f9610-1-s7",
		"nothing was known":        "host-1-5fde55bd-1-s8",
		"the runtime was down":     "host-1-5fde55bd-1-s9",
		"the application was down": "host-1-eddf54b6-1-s10",
	}, checkHoldLastsUntilTheKubeletReturns)
}

func TestStoredBySeventhReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, seventhRelease, map[string]string{"it was not observable": "host-1-5fde55bd-1-s1"}, checkLostHostIsFenced)
}

func TestStoredBySeventhReleaseFenceIsCompleted(t *testing.T) {
	withStored(t, seventhRelease, map[string]string{"Off is intended": "host-3-41f2cbf6-1-s4"}, checkFenceIsCompleted)
}

func TestStoredBySeventhReleaseProofReleasesThePod(t *testing.T) {
	withStored(t, seventhRelease, map[string]string{"after an Off command": "host-3-41f2cbf6-1-s5"}, checkStoredProofReleases)
}

func TestStoredBySeventhReleaseRecoveryEnds(t *testing.T) {
	withStored(t, seventhRelease, map[string]string{"after a loss of power": "host-3-41f2cbf6-1-s6"}, func(t *testing.T, w *testCluster) {
		w.leaveRecovering()
		w.startUpgraded().checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}

func TestStoredBySeventhReleaseOwedPowerComesBack(t *testing.T) {
	withStored(t, seventhRelease, map[string]string{"after a second fence": "host-1-59fa1765-1-s2"}, checkOwedPowerComesBack)
}
