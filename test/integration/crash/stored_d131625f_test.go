// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The tests in this file upgrade the manager during an incident that the tenth release, commit d131625f, stored
// (test/compat). They name each open incident as stored.json does.

const tenthRelease = "d131625f"

func TestStoredByTenthReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, tenthRelease, map[string]string{
		"the verdict was open":      "host-1-d375ae6a-1-s8",
		"an Off command had failed": "host-3-25030302-1-s17",
	}, checkHoldLastsUntilTheKubeletReturns)
}

func TestStoredByTenthReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, tenthRelease, map[string]string{
		"it was suspected":       "host-3-25030302-1-s7",
		"its loss was confirmed": "host-1-8d161900-1-s9",
	}, checkLostHostIsFenced)
}

func TestStoredByTenthReleaseFenceIsCompleted(t *testing.T) {
	withStored(t, tenthRelease, map[string]string{"Off is intended": "host-1-a823188f-1-s13"}, checkFenceIsCompleted)
}

func TestStoredByTenthReleaseRecoveryEnds(t *testing.T) {
	withStored(t, tenthRelease, map[string]string{
		"the pods were released":            "host-1-a823188f-1-s14",
		"the volumes were detached":         "host-1-a823188f-1-s15",
		"the pods served elsewhere":         "host-1-a823188f-1-s16",
		"the attested pod was released":     "host-1-8d161900-1-s10",
		"the attested volume was detached":  "host-1-8d161900-1-s11",
		"the attested pod served elsewhere": "host-1-8d161900-1-s12",
	}, func(t *testing.T, w *testCluster) {
		w.leaveRecovering()
		l := w.startUpgraded()
		l.startSuccessors(w.guardedApps...)
		l.waitFor("the successors serve", stepIs(w, v1alpha1.StepResolved))
		l.checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}
