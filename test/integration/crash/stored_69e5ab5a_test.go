// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The tests in this file upgrade the manager during an incident that the ninth release, commit 69e5ab5a, stored
// (test/compat). They name each open incident as stored.json does.

const ninthRelease = "69e5ab5a"

func TestStoredByNinthReleaseHoldLastsUntilTheKubeletReturns(t *testing.T) {
	withStored(t, ninthRelease, map[string]string{"the kubelet was down": "host-1-380cf852-1-s0"}, checkHoldLastsUntilTheKubeletReturns)
}

func TestStoredByNinthReleaseLostHostIsFenced(t *testing.T) {
	withStored(t, ninthRelease, map[string]string{
		"it was suspected":       "host-1-380cf852-1-s7",
		"its loss was confirmed": "host-1-380cf852-1-s8",
	}, checkLostHostIsFenced)
}

func TestStoredByNinthReleaseSecondFenceEndsWithThePowerBack(t *testing.T) {
	withStored(t, ninthRelease, map[string]string{
		"the second Off is intended": "host-1-985952ce-1-s2",
		"the second Off is settled":  "host-1-985952ce-1-s3",
		"On is accepted":             "host-1-985952ce-1-s4",
	}, func(t *testing.T, w *testCluster) {
		for _, a := range w.guardedApps[1:] {
			w.must(w.admin.Delete(w.ctx(), a.pod.DeepCopy(), client.GracePeriodSeconds(0)))
			w.removeAttachment(w.name + a.volume(w))
		}
		checkOwedPowerComesBack(t, w)
	})
}

func TestStoredByNinthReleaseRecoveryEnds(t *testing.T) {
	withStored(t, ninthRelease, map[string]string{
		"after two Off commands":            "host-1-985952ce-1-s5",
		"the attested pod was released":     "host-1-380cf852-1-s9",
		"the attested volume was detached":  "host-1-380cf852-1-s10",
		"the attested pod served elsewhere": "host-1-380cf852-1-s11",
	}, func(t *testing.T, w *testCluster) {
		w.leaveRecovering()
		l := w.startUpgraded()
		l.startSuccessors(w.guardedApps...)
		l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
		l.checkClosesAfterReboot()
		w.notFencedAgain(t)
	})
}
