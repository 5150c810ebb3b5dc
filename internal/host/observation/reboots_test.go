// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestRebootIsDatedByTheLastRenewalOfTheOldBoot: a kubelet may renew its lease before it reports its new boot ID.
func TestRebootIsDatedByTheLastRenewalOfTheOldBoot(t *testing.T) {
	for _, renewsFirst := range []bool{false, true} {
		source, clock := newFakeClock()
		l := NewLeases(clock)
		l.ObserveBoot(node("b1", 0, corev1.ConditionTrue))
		l.ObserveLease(kubeletLease(0), clock.Instant(), false)
		source.Step(10 * time.Second)
		l.ObserveLease(kubeletLease(10*time.Second), clock.Instant(), false)
		source.Step(5 * time.Minute)
		if renewsFirst {
			l.ObserveLease(kubeletLease(310*time.Second), clock.Instant(), false)
		}
		l.ObserveBoot(node("b2", 0, corev1.ConditionTrue))
		l.ObserveBoot(node("b2", time.Second, corev1.ConditionTrue))
		if want := []evidence.Reboot{{Host: "a", OldBoot: "b1", SilentSince: at(10), BackAt: at(310)}}; !slices.Equal(l.Reboots(), want) {
			t.Errorf("renews first %v: %+v, want %+v", renewsFirst, l.Reboots(), want)
		}
	}
}

// TestRecordsTellOfOwnReboot: only the record lets a manager that starts after a power outage know that there was one.
func TestRecordsTellOfOwnReboot(t *testing.T) {
	source, _ := newFakeClock()
	start := func(boot, stored string, renewed time.Time) *replica {
		r, own := newReplica(t, source, stored), node(boot, 0, corev1.ConditionTrue)
		own.Name, r.prober.OwnHost = "own", "own"
		r.leases.ObserveBoot(own)
		r.renews(renewed)
		r.asks(evidence.AnswerSpoke)
		return r
	}
	last := time.Unix(1e9, 0)
	stored := start("b1", "", last).stored(t)
	if start("b1", stored, last).prober.Records.RebootedSinceHeard("a") {
		t.Error("a restart of the manager counts as a reboot")
	}
	rebooted := start("b2", stored, last)
	if !start("b2", rebooted.stored(t), last).prober.Records.RebootedSinceHeard("a") || !rebooted.prober.Records.RebootedSinceHeard("a") {
		t.Error("the reboot is not known, or not to the next manager")
	}
	rebooted.renews(last.Add(time.Second))
	if rebooted.stored(t); rebooted.prober.Records.RebootedSinceHeard("a") {
		t.Error("the reboot still counts after the host was heard")
	}
}
