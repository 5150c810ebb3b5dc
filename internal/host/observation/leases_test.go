// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// startTime is the first wall clock time in these tests. No result may depend on it.
var startTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func newFakeClock() (*clocktesting.FakeClock, *monotonic.Clock) {
	source := clocktesting.NewFakeClock(startTime)
	return source, monotonic.NewClock(source)
}

// kubeletLease returns the lease of host "a", renewed at the given time after midnight by the kubelet's clock.
func kubeletLease(after time.Duration) *coordinationv1.Lease {
	at := metav1.NewMicroTime(time.Date(1999, 12, 31, 0, 0, 0, 0, time.UTC).Add(after))
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "a"},
		Spec: coordinationv1.LeaseSpec{RenewTime: &at, LeaseDurationSeconds: ptr.To[int32](8)}}
}

func at(seconds float64) evidence.Instant { return evidence.Instant(seconds * float64(time.Second)) }

func TestLeasesIgnoreWrittenTime(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	leases.ObserveLease(kubeletLease(time.Hour), clock.Instant(), true)
	source.Step(5 * time.Second)
	got := leases.Lease("a", true, false)
	if got.Moved || got.Age != 5*time.Second || got.Duration != 8*time.Second {
		t.Errorf("lease read once, 5 s ago: %+v", got)
	}
}

func TestLeasesDateRenewalByLiveReads(t *testing.T) {
	tests := []struct {
		name string
		live bool
		want evidence.Instant
	}{
		{"live reads", true, at(2)},
		{"cached reads, which may lag by any time", false, 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			source, clock := newFakeClock()
			leases := NewLeases(clock)
			leases.ObserveLease(kubeletLease(0), clock.Instant(), test.live)
			source.Step(2 * time.Second)
			leases.ObserveLease(kubeletLease(0), clock.Instant(), test.live)
			source.Step(time.Second)
			leases.ObserveLease(kubeletLease(2*time.Second), clock.Instant(), test.live)
			source.Step(time.Second)
			got := leases.Lease("a", true, false)
			if !got.Moved || got.NotBefore != test.want || got.Age != time.Second {
				t.Errorf("got %+v, want moved, not before %v, age 1s", got, test.want)
			}
		})
	}
}

func TestLeasesDateCachedRenewalByLiveRead(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	source.Step(time.Second)
	leases.ObserveLease(kubeletLease(0), clock.Instant(), true)
	source.Step(time.Second)
	leases.ObserveLease(kubeletLease(time.Second), clock.Instant(), false)
	if got := leases.Lease("a", true, false); got.NotBefore != at(1) {
		t.Errorf("not before %v, want the live read at 1s", got.NotBefore)
	}
}

func TestLeasesIgnoreOlderRenewalFromCache(t *testing.T) {
	for _, older := range []time.Duration{9 * time.Second, 9*time.Second + 500*time.Millisecond, 9*time.Second + 550*time.Millisecond} {
		source, clock := newFakeClock()
		leases := NewLeases(clock)
		leases.ObserveLease(kubeletLease(10*time.Second), clock.Instant(), true)
		source.Step(4 * time.Second)
		leases.ObserveLease(kubeletLease(older), clock.Instant(), false)
		if got := leases.Lease("a", true, false); got.Moved || got.Age != 4*time.Second {
			t.Errorf("cached renewal of %s replaced the one of 10s: %+v", older, got)
		}
	}
}

func TestLeasesCompareFractionsOfSeconds(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	leases.ObserveLease(kubeletLease(10*time.Second), clock.Instant(), true)
	source.Step(4 * time.Second)
	leases.ObserveLease(kubeletLease(10*time.Second+300*time.Millisecond), clock.Instant(), false)
	if got := leases.Lease("a", true, false); !got.Moved || got.Age != 0 {
		t.Errorf("renewal of 10.3 s after one of 10 s was not counted: %+v", got)
	}
}

func TestLeasesAcceptKubeletClockSetBack(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	leases.ObserveLease(kubeletLease(time.Hour), clock.Instant(), true)
	source.Step(3 * time.Second)
	leases.ObserveLease(kubeletLease(time.Minute), clock.Instant(), true)
	if got := leases.Lease("a", true, false); !got.Moved || got.Age != 0 {
		t.Errorf("a changed value in a live read was not counted as a renewal: %+v", got)
	}
}

func TestLeasesCountFromOwnStart(t *testing.T) {
	source, first := newFakeClock()
	one := NewLeases(first)
	one.ObserveLease(kubeletLease(0), first.Instant(), true)
	source.Step(time.Minute)
	second := monotonic.NewClock(source) // a new leader
	two := NewLeases(second)
	two.ObserveLease(kubeletLease(0), second.Instant(), true)
	source.Step(time.Second)
	if a, b := one.Lease("a", true, false).Age, two.Lease("a", true, false).Age; a != 61*time.Second || b != time.Second {
		t.Errorf("ages %s and %s, want 1m1s and 1s: a new process counts only the time since its own start", a, b)
	}
	if two.Lease("a", true, false).Moved {
		t.Error("the second process counted a renewal that it has not seen")
	}
}

func node(boot string, heartbeat time.Duration, ready corev1.ConditionStatus) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: corev1.NodeStatus{
		NodeInfo:   corev1.NodeSystemInfo{BootID: boot},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready, LastHeartbeatTime: metav1.NewTime(startTime.Add(heartbeat))}},
	}}
}

func TestLeasesSeparateStatusesByBoot(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	see := func(n *corev1.Node) {
		source.Step(time.Second)
		leases.ObserveNode(n, clock.Instant(), true)
	}
	see(node("one", 0, corev1.ConditionTrue))
	if spoke, _ := leases.LastStatus("a"); spoke {
		t.Error("the first status read was counted as a new one")
	}
	see(node("one", 10*time.Second, corev1.ConditionTrue))
	if spoke, notBefore := leases.LastStatus("a"); !spoke || notBefore != at(1) {
		t.Errorf("status posted: %v, not before %v; want true, 1s", spoke, notBefore)
	}
	see(node("two", 20*time.Second, corev1.ConditionTrue))
	if spoke, _ := leases.LastStatus("a"); spoke {
		t.Error("a status of the first boot was counted for the second")
	}
	see(node("two", 20*time.Second, corev1.ConditionUnknown)) // written by kube-controller-manager
	see(node("two", 90*time.Second, corev1.ConditionUnknown))
	if spoke, _ := leases.LastStatus("a"); spoke {
		t.Error("Unknown, set by kube-controller-manager, was counted as a status of the kubelet")
	}
}

func TestLeasesSummarize(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	see := func(host string, after time.Duration) {
		l := kubeletLease(after)
		l.Name = host
		leases.ObserveLease(l, clock.Instant(), true)
	}
	for i, host := range []string{"a", "b", "c", "own"} {
		see(host, time.Duration(i)*time.Second)
	}
	source.Step(10 * time.Second)
	see("b", time.Minute)
	see("own", time.Minute)
	late := func(l evidence.Lease) bool { return l.Age > 3*time.Second }
	summary := leases.Summarize([]string{"a", "b", "c", "own"}, late, leases.clock.Instant())
	other, notBefore := summary.OtherHostWrote("a", "own")
	beside := func(host string) int { return len(leases.LateBeside(host, summary, nil, leases.clock.Instant())) }
	if beside("a") != 1 || beside("b") != 2 || !other || notBefore != 0 {
		t.Errorf("late beside a %d, beside b %d, other %v not before %v; want 1 (c), 2 (a and c), b's renewal, not before 0", beside("a"), beside("b"), other, notBefore)
	}
	if other, _ := leases.Summarize([]string{"a", "own"}, late, leases.clock.Instant()).OtherHostWrote("a", "own"); other {
		t.Error("an excluded host was returned as another host")
	}
}

func TestAPIContactSilentFor(t *testing.T) {
	source, clock := newFakeClock()
	api := NewAPIContact(clock)
	source.Step(7 * time.Second)
	if got := api.SilentFor(); got != 7*time.Second {
		t.Errorf("silent for %s, want 7s", got)
	}
	api.Answered()
	source.Step(time.Second)
	if got := api.SilentFor(); got != time.Second {
		t.Errorf("silent for %s after an answer, want 1s", got)
	}
}

// nodeWithHeartbeat returns Node "a" in boot b1, with a status posted at the given time after midnight by the kubelet's
// clock.
func nodeWithHeartbeat(after time.Duration) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
	n.Status.NodeInfo.BootID = "b1"
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue,
		LastHeartbeatTime: metav1.NewTime(time.Date(1999, 12, 31, 0, 0, 0, 0, time.UTC).Add(after))}}
	return n
}

// TestLeasesDateStatusAfterUnknown: Unknown, set by kube-controller-manager, keeps the kubelet's heartbeat time. A live
// read of it shows that the kubelet has posted nothing new.
func TestLeasesDateStatusAfterUnknown(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	unknown := func(live bool) {
		n := nodeWithHeartbeat(0)
		n.Status.Conditions[0].Status = corev1.ConditionUnknown
		source.Step(time.Minute)
		leases.ObserveNode(n, clock.Instant(), live)
	}
	leases.ObserveNode(nodeWithHeartbeat(0), clock.Instant(), true)
	unknown(true)
	unknown(false) // a cache may lag
	leases.ObserveNode(nodeWithHeartbeat(time.Hour), clock.Instant(), true)
	if spoke, notBefore := leases.LastStatus("a"); !spoke || notBefore != at(60) {
		t.Errorf("status posted: %v, not before %v; want true, 1m", spoke, notBefore)
	}
}

func TestLeasesIgnoreOlderStatusFromCache(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	leases.ObserveNode(nodeWithHeartbeat(0), clock.Instant(), true)
	source.Step(time.Second)
	leases.ObserveNode(nodeWithHeartbeat(time.Minute), clock.Instant(), true) // the kubelet's last status
	for range 3 {
		source.Step(time.Second)
		leases.ObserveNode(nodeWithHeartbeat(0), clock.Instant(), false)
		leases.ObserveNode(nodeWithHeartbeat(time.Minute), clock.Instant(), true)
	}
	if spoke, notBefore := leases.LastStatus("a"); !spoke || notBefore != at(0) {
		t.Errorf("status posted: %v, not before %v: an old status from the cache was counted as a new one", spoke, notBefore)
	}
}

func TestLeasesIgnoreLateAnswer(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	asked := clock.Instant()
	source.Step(time.Second)
	leases.ObserveLease(kubeletLease(time.Minute), clock.Instant(), true)
	leases.ObserveLease(kubeletLease(0), asked, true) // sent before the other read, answered after it
	source.Step(time.Second)
	leases.ObserveLease(kubeletLease(time.Minute), clock.Instant(), true)
	if got := leases.Lease("a", true, false); got.Moved {
		t.Errorf("an unchanged lease was counted as renewed: %+v", got)
	}
}

// newAgentLease returns the Lease that the agent of host "a" writes.
func newAgentLease(boot string, after time.Duration) *coordinationv1.Lease {
	lease := kubeletLease(after)
	lease.Spec.HolderIdentity, lease.Spec.LeaseDurationSeconds = ptr.To(boot), ptr.To[int32](5)
	return lease
}

func TestAgentLeaseIsDatedByLiveReads(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	if got := leases.AgentLease("a", true, true, 0); got.Age != 0 || got.Moved || !got.Missing || got.BootID != "" {
		t.Errorf("unknown host: %+v", got)
	}
	leases.ObserveAgentLease(newAgentLease("b1", 0), clock.Instant(), false)
	source.Step(10 * time.Second)
	leases.ObserveAgentLease(newAgentLease("b1", 0), clock.Instant(), true)
	source.Step(10 * time.Second)
	if got := leases.AgentLease("a", true, false, at(19)); got.Age != 20*time.Second || got.Moved || got.BootID != "b1" || got.Interval != 5*time.Second || got.At != at(20) || got.Asked != at(19) {
		t.Errorf("Lease unchanged for 20 s: %+v", got)
	}
	leases.ObserveAgentLease(newAgentLease("b1", time.Second), clock.Instant(), false)
	if got := leases.AgentLease("a", false, false, at(20)); got.Age != 0 || !got.Moved || got.NotBefore != at(10) || got.Read {
		t.Errorf("next write, read from the cache: %+v", got)
	}
	leases.ObserveAgentLease(newAgentLease("b1", 0), clock.Instant(), false)
	if got := leases.AgentLease("a", true, false, at(20)); !got.Moved || got.NotBefore != at(10) {
		t.Errorf("older write from a lagging cache: %+v", got)
	}
	source.Step(time.Second)
	leases.ObserveAgentLease(newAgentLease("b2", 2*time.Second), clock.Instant(), true)
	if got := leases.AgentLease("a", true, false, at(21)); got.BootID != "b2" || !got.Moved || got.Age != 0 || got.NotBefore != at(10) {
		t.Errorf("first write of the next boot: %+v", got)
	}
}

// selfFenceLease returns a Lease that states within how many seconds the watchdog resets the host.
func selfFenceLease(boot string, after time.Duration, seconds string) *coordinationv1.Lease {
	lease := newAgentLease(boot, after)
	lease.Annotations = map[string]string{wire.AnnotationSelfFence: seconds, wire.AnnotationSelfFenceFeeds: "2", wire.AnnotationPulse: "true"}
	return lease
}

func TestAgentLeaseSelfFenceCountsFromArrival(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	asked := clock.Instant()
	source.Step(3 * time.Second) // the answer took 3 s, and the Lease may have been written after the read was sent
	leases.ObserveAgentLease(selfFenceLease("b1", 0, "40"), asked, true)
	source.Step(50 * time.Second)
	got := leases.AgentLease("a", true, false, at(50))
	if got.ResetWithin != 40*time.Second || !got.Heartbeat || got.NotAfter != at(3) || got.UnchangedFor() != 47*time.Second || got.WatchdogFailed {
		t.Errorf("%+v, unchanged for %s", got, got.UnchangedFor())
	}
	leases.ObserveAgentLease(selfFenceLease("b1", 0, "40"), at(50), true)
	if got := leases.AgentLease("a", true, false, at(50)); got.NotAfter != at(3) {
		t.Errorf("after another read of the same write: not after %v, want 3s", got.NotAfter)
	}
	leases.ObserveAgentLease(newAgentLease("b1", 0), at(51), true) // the same renew time, without the self-fence annotation
	if got := leases.AgentLease("a", true, false, at(51)); got.ResetWithin != 0 || got.Heartbeat || got.UnchangedFor() >= 0 {
		t.Errorf("without the self-fence annotation: %+v", got)
	}
}

// TestAgentLeaseOfOldAgentHasLongerTimeout: old agents announce S + 2T, and their hosts may live for S + 6T.
func TestAgentLeaseOfOldAgentHasLongerTimeout(t *testing.T) {
	_, clock := newFakeClock()
	leases := NewLeases(clock)
	old := selfFenceLease("b1", 0, "140")
	delete(old.Annotations, wire.AnnotationSelfFenceFeeds)
	leases.ObserveAgentLease(old, clock.Instant(), true)
	if got := leases.AgentLease("a", true, false, 0).ResetWithin; got < 380*time.Second {
		t.Errorf("reset within %s, want at least 380s: span 20 s, and six times the watchdog's timeout of 60 s", got)
	}
}

// TestAgentLeaseWriteRestartsCount: a write with the same values was accepted by the API, and may have fed the
// watchdog.
func TestAgentLeaseWriteRestartsCount(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	first, second := selfFenceLease("b1", 0, "40"), selfFenceLease("b1", 0, "40")
	first.ResourceVersion, second.ResourceVersion = "7", "8"
	leases.ObserveAgentLease(first, clock.Instant(), true)
	source.Step(20 * time.Second)
	leases.ObserveAgentLease(second, clock.Instant(), true)
	source.Step(time.Second)
	if got := leases.AgentLease("a", true, false, clock.Instant()); got.UnchangedFor() != time.Second || got.Moved || got.Age != 21*time.Second {
		t.Errorf("unchanged for %s: %+v", got.UnchangedFor(), got)
	}
}

func TestAgentLeaseOutlivesSelfFence(t *testing.T) {
	for name, c := range map[string]struct {
		bound string
		read  time.Duration // last live read, before the next write
		boot  string
		want  bool
	}{
		"announced, and read after it was due":     {"40", 45 * time.Second, "b1", true},
		"announced, and not read after it was due": {"40", 44 * time.Second, "b1", false},
		"before the next boot":                     {"40", 45 * time.Second, "b2", false},
		"not announced":                            {"", 45 * time.Second, "b1", false},
		"announced for too short a time":           {"3", 45 * time.Second, "b1", false},
		"announced with a negative number":         {"-40", 45 * time.Second, "b1", false},
		"announced for longer than any agent does": {"7201", 3 * time.Hour, "b1", false},
	} {
		source, clock := newFakeClock()
		leases := NewLeases(clock)
		leases.ObserveAgentLease(selfFenceLease("b1", 0, c.bound), clock.Instant(), true)
		source.Step(c.read)
		leases.ObserveAgentLease(selfFenceLease("b1", 0, c.bound), clock.Instant(), true)
		source.Step(time.Minute)
		leases.ObserveAgentLease(selfFenceLease(c.boot, time.Second, c.bound), clock.Instant(), false)
		if got := leases.AgentLease("a", true, false, 0); got.WatchdogFailed != c.want {
			t.Errorf("reset %s: watchdog failed %v, want %v", name, got.WatchdogFailed, c.want)
		}
		leases.ObserveAgentLease(selfFenceLease(c.boot, 2*time.Second, c.bound), clock.Instant(), true)
		if got := leases.AgentLease("a", true, false, 0); got.WatchdogFailed != c.want {
			t.Errorf("reset %s, after another write: watchdog failed %v, want %v", name, got.WatchdogFailed, c.want)
		}
	}
}

// shutdownLease returns the agent's Lease in the given version, with a shutdown annotation dated by the host's own
// clock.
func shutdownLease(version, keyword, boot string, after time.Duration) *coordinationv1.Lease {
	lease := newAgentLease("b1", 0)
	lease.ResourceVersion = version
	lease.Annotations = map[string]string{wire.AnnotationShutdown: keyword + " " + time.Date(1999, 12, 31, 0, 0, 0, 0, time.UTC).Add(after).Format(time.RFC3339) + " " + boot}
	return lease
}

// TestAgentLeaseAnnouncesShutdown: an announcement counts for the boot that the Lease names. It ends when it is called
// off, or when the kubelet renews its lease after shutdownGrace.
func TestAgentLeaseAnnouncesShutdown(t *testing.T) {
	for name, c := range map[string]struct {
		lease           *coordinationv1.Lease
		renewed         time.Duration // the kubelet's last renewal
		down, calledOff bool
	}{
		"announced":                   {shutdownLease("8", "Announced", "b1", time.Hour), time.Hour - 5*time.Second, true, false},
		"of another boot":             {shutdownLease("8", "Announced", "b0", time.Hour), time.Hour, false, false},
		"kubelet renews within grace": {shutdownLease("8", "Announced", "b1", time.Hour), time.Hour + 2*time.Minute, true, false},
		"kubelet renews after grace":  {shutdownLease("8", "Announced", "b1", time.Hour), time.Hour + 2*time.Minute + time.Second, false, false},
		"called off":                  {shutdownLease("8", "CalledOff", "b1", time.Hour), time.Hour, false, true},
		"called off in another boot":  {shutdownLease("8", "CalledOff", "b0", time.Hour), time.Hour, false, false},
		"unknown keyword":             {shutdownLease("8", "Perhaps", "b1", time.Hour), time.Hour, false, false},
	} {
		_, clock := newFakeClock()
		leases := NewLeases(clock)
		leases.ObserveLease(kubeletLease(c.renewed), clock.Instant(), true)
		leases.ObserveAgentLease(c.lease, clock.Instant(), false)
		if got := leases.AgentLease("a", false, false, 0); got.ShuttingDown != c.down || got.ShutdownCanceled != c.calledOff {
			t.Errorf("%s: shutting down %v, called off %v", name, got.ShuttingDown, got.ShutdownCanceled)
		}
	}
}

// TestAgentLeaseIgnoresOlderWriteForShutdown: a lagging cache does not withdraw an announcement.
func TestAgentLeaseIgnoresOlderWriteForShutdown(t *testing.T) {
	_, clock := newFakeClock()
	leases := NewLeases(clock)
	before := newAgentLease("b1", 0)
	before.ResourceVersion = "7"
	leases.ObserveAgentLease(shutdownLease("8", "Announced", "b1", time.Hour), clock.Instant(), true)
	leases.ObserveAgentLease(before, clock.Instant(), false)
	if !leases.AgentLease("a", false, false, 0).ShuttingDown {
		t.Error("an older write withdrew the announcement")
	}
	before.ResourceVersion = "9"
	leases.ObserveAgentLease(before, clock.Instant(), false)
	if leases.AgentLease("a", false, false, 0).ShuttingDown {
		t.Error("a newer write without the announcement did not withdraw it")
	}
}

func TestAgentLeaseEmptied(t *testing.T) {
	_, clock := newFakeClock()
	leases := NewLeases(clock)
	leases.ObserveAgentLease(selfFenceLease("b1", 0, "40"), clock.Instant(), true)
	leases.ObserveAgentLease(kubeletLease(0), clock.Instant(), true)
	if got := leases.AgentLease("a", true, false, 0); got.ResetWithin != 0 || got.BootID != "" {
		t.Errorf("%+v", got)
	}
}

func TestAgentLeaseIncomplete(t *testing.T) {
	_, clock := newFakeClock()
	leases := NewLeases(clock)
	leases.ObserveAgentLease(kubeletLease(0), clock.Instant(), true)
	incomplete := newAgentLease("b1", 0)
	incomplete.Spec.RenewTime = nil
	leases.ObserveAgentLease(incomplete, clock.Instant(), true)
	leases.ObserveAgentLease(newAgentLease("a boot ID that is longer than any boot ID can be, and is therefore none at all", 0), clock.Instant(), true)
	if got := leases.AgentLease("a", true, false, 0); got.BootID != "" || got.Moved {
		t.Errorf("%+v", got)
	}
}

// versionedLease returns the Lease of a host's agent in the given version, always with the same renew time.
func versionedLease(host, version string) *coordinationv1.Lease {
	lease := newAgentLease("b1", 0)
	lease.Name, lease.ResourceVersion = host, version
	return lease
}

func TestSummaryCountsAgentWrites(t *testing.T) {
	source, clock := newFakeClock()
	leases := NewLeases(clock)
	hosts := []string{"a", "own", "c"}
	never := func(evidence.Lease) bool { return false }
	other := func() (bool, evidence.Instant) {
		return leases.Summarize(hosts, never, leases.clock.Instant()).OtherHostWrote("a", "own")
	}
	for _, h := range hosts {
		leases.ObserveAgentLease(versionedLease(h, "99"), clock.Instant(), true)
	}
	source.Step(5 * time.Second)
	if some, _ := other(); some {
		t.Error("the first read of a Lease was counted as a write")
	}
	leases.ObserveAgentLease(versionedLease("a", "100"), clock.Instant(), true)
	leases.ObserveAgentLease(versionedLease("own", "101"), clock.Instant(), true)
	if some, _ := other(); some {
		t.Error("a write by the agent of an excluded host was counted")
	}
	leases.ObserveAgentLease(versionedLease("c", "99"), clock.Instant(), true)
	source.Step(5 * time.Second)
	leases.ObserveAgentLease(versionedLease("c", "102"), clock.Instant(), false)
	if some, since := other(); !some || since != at(5) {
		t.Errorf("write by the agent of another host: %v, not before %v", some, since)
	}
	leases.ObserveAgentLease(versionedLease("c", "99"), clock.Instant(), false)
	if some, since := other(); !some || since != at(5) {
		t.Errorf("after an older version from the cache: %v, not before %v", some, since)
	}
	if got := leases.AgentLease("c", true, false, at(10)); got.Moved || got.Age != 10*time.Second {
		t.Errorf("a write with the same values was counted as a renewal: %+v", got)
	}
	source.Step(time.Second)
	leases.ObserveLease(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "c"}, Spec: kubeletLease(0).Spec}, clock.Instant(), true)
	source.Step(time.Second)
	leases.ObserveLease(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "c"}, Spec: kubeletLease(time.Second).Spec}, clock.Instant(), true)
	if _, since := other(); since != at(11) {
		t.Errorf("after a later renewal by its kubelet: not before %v, want 11s", since)
	}
}
