// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestCase2HostHung: nothing on the host runs, and its power is on. The apps' settings decide what happens. A device
// that ignores commands or reports a false state releases the pods only if no other evidence contradicts it.
func TestCase2HostHung(t *testing.T) {
	runCase(t, 2,
		variant{"userspace hangs, policy Hold", false, hungHeld},
		variant{"userspace hangs, policy Fence", false, func(t *testing.T) { hungFenced(t, lab.HangUserspace) }},
		variant{"userspace hangs, policy Fence, by Redfish", true, func(t *testing.T) { hungFenced(t, lab.HangUserspace, (*scenario).useRedfish) }},
		variant{"by two devices together", false, func(t *testing.T) { hungFenced(t, lab.HangUserspace, (*scenario).useTwoDevices) }},
		variant{"by the second level", false, func(t *testing.T) { hungFenced(t, lab.HangUserspace, (*scenario).useSecondLevel) }},
		variant{"by fence_ipmilan", false, func(t *testing.T) {
			hungFenced(t, lab.HangUserspace, func(s *scenario) { s.useFenceAgent("fence_ipmilan", map[string]string{"lanplus": "1", "cipher": "3"}) })
		}},
		variant{"by fence_redfish", false, fencedInSecret},
		variant{"by fence_redfish, without power", false, powerLostByFenceAgent},
		variant{"by the second level, without power", false, powerLostBySecondLevel},
		variant{"drills", false, drills},
		variant{"only the application hangs", false, appHangs},
		variant{"only the application hangs while leaders die", false, appHangsLeadersDie},
		variant{"only a database hangs", false, databasesHang},
		variant{"a restart would not help the database", false, databaseLeftAlone},
		variant{"the host of a database hangs", false, databaseHostsHang},
		variant{"the application freezes before its host", false, appFreezesFirst},
		variant{"the application freezes before its kubelet dies", false, appFreezesAndKubeletDies},
		variant{"everything hangs", false, func(t *testing.T) { hungFenced(t, lab.HangDead) }},
		variant{"the device ignores Off", false, deviceIgnoresOff},
		variant{"limit of one device: it lies and every plane is silent", false, singleDeviceLimit},
		variant{"the device lies, the application answers", false, deviceLiesAppAnswers},
		variant{"the device lies, the kernel answers", false, deviceLiesKernelAnswers},
		variant{"the device lies, the lease moves", false, deviceLiesLeaseRenewed},
	)
}

// hungHeld: the kernel completes TCP connects and no application answers. The apps ask for Hold: they stay on the host,
// without endpoints, until the host continues.
func hungHeld(t *testing.T) { startScenario(t, freeHost, secondApp...).checkHungHostHeld() }

func (s *scenario) checkHungHostHeld() {
	s.Helper()
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangUserspace))
	s.awaitIncident("Hung", verdictIs("Hung"))
	s.markTime("detected")
	hi := s.awaitIncident("Holding", stepIs(v1alpha1.StepHolding))
	for _, p := range s.guardedApps() {
		s.awaitHold(p, hi)
		s.awaitNoEndpoints(p)
	}
	s.markEndpointOut()
	s.awaitTaintManagerAttempts()
	s.markTime("held")
	if offs := s.offCommands(); len(offs) > 0 {
		s.Errorf("the host should only be held, and its device was commanded: %+v", offs)
	}
	s.Must(s.host.EndHang(s.ctx))
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	s.checkSameContainers()
	s.checkOnlyWriter()
	s.checkLedgers()
}

// hungFenced: the host is silent, or its kernel answers and all apps ask for Fence. It is confirmed, fenced and proven
// off, and the ledgers move. The host is still off after the hang's end. On a site where the applications cannot be
// probed, they may serve as long as the kernel answers, so the host is held.
func hungFenced(t *testing.T, kind lab.HangKind, prepare ...func(*scenario)) {
	s := startScenario(t, freeHost, secondApp...)
	for _, do := range prepare {
		do(s)
	}
	s.setWhenNotServing(v1alpha1.NotServingFence)
	if kind == lab.HangUserspace && !s.CanProbeApps() {
		s.checkHungHostHeld()
		return
	}
	s.markFault()
	s.Must(s.host.Hang(s.ctx, kind))
	s.checkFailoverWith(func(offs int) bool { return offs >= 1 })
	s.Must(s.host.EndHang(s.ctx))
	if s.host.Powered() {
		t.Error("the host was proven off, and has power after the hang's end")
	}
	s.checkOnePowerLoss()
	s.checkWritesAfterFailover(s.host.Name(), 0)
	s.powerOnAndAwaitReturn()
}

// setWhenNotServing sets whenNotServing of every guarded app until the end of the scenario.
func (s *scenario) setWhenNotServing(choice v1alpha1.WhenNotServing) {
	s.Helper()
	set := func(ctx context.Context, choice v1alpha1.WhenNotServing) (err error) {
		for _, p := range s.guardedApps() {
			err = errors.Join(err, p.PatchGuard(ctx, `{"spec":{"onKubeletFailure":{"whenNotServing":"`+string(choice)+`"}}}`))
		}
		return err
	}
	s.Must(set(s.ctx, choice))
	s.Cleanup(func() {
		if err := set(context.Background(), v1alpha1.NotServingHold); err != nil {
			s.Error(err)
		}
	})
	s.awaitAppsReady()
}

// deviceIgnoresOff: the device accepts every Off, does nothing and reports On. The incident is Blocked until the host
// is powered off by hand, which proves it off.
func deviceIgnoresOff(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Ignore))
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	s.checkNoMethod()
	if !s.host.Powered() {
		t.Fatal("the BMC ignores Off, and the host has no power")
	}
	given := len(s.offCommands())
	s.Must(s.host.PowerOff(s.ctx))
	s.checkFailoverWith(func(offs int) bool { return offs > given })
	s.powerOnAndAwaitReturn()
}

// deviceLiesAppAnswers: only the kubelet is dead. The device reports Off and the applications answer, so the device is
// no longer trusted.
func deviceLiesAppAnswers(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.LieOff))
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	s.checkDeviceDistrusted("KubeletDown")
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	s.checkSameContainersAreFree()
	until := mono.Nanoseconds()
	s.checkWroteThroughout(until)
	s.checkEndpointGaps(until)
	s.checkLedgers()
	s.forgetFalseReadings()
}

// deviceLiesKernelAnswers: userspace hangs and the kernel completes connects. That proves that the host has power,
// whatever its device reports.
func deviceLiesKernelAnswers(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	s.setWhenNotServing(v1alpha1.NotServingFence)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.LieOff))
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangUserspace))
	s.checkDeviceDistrusted("Hung")
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.Must(s.host.EndHang(s.ctx))
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	s.checkSameContainersAreFree()
	s.checkOnlyWriter()
	s.checkLedgers()
	s.forgetFalseReadings()
}

// deviceLiesLeaseRenewed: the leader cannot reach the host, but the host reaches the API. Its renewed lease contradicts
// the device before anything is released.
func deviceLiesLeaseRenewed(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.LieOff))
	s.markFault()
	s.Must(s.host.Cut(s.ctx, fault.Peers, fault.Both))
	s.checkDeviceDistrusted("Isolated")
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.Must(s.host.Heal(s.ctx, fault.Peers, fault.Both))
	end := s.awaitIncident("Closed, or waiting for a reboot", func(h *v1alpha1.HostIncident) bool {
		return stepIs(v1alpha1.StepClosed)(h) || blockedFor(v1alpha1.ReasonSameBoot)(h)
	})
	s.markTime("recovered")
	s.checkOnlyWriter()
	s.checkLedgers()
	if stepIs(v1alpha1.StepClosed)(end) {
		s.checkSameContainersAreFree()
		s.forgetFalseReadings()
		return
	}
	// The device reported Off for longer than the time between two renewals, so Off was commanded and appeared to work.
	// Only another boot ends that, which the test starts by hand.
	s.checkPodsUnchanged("the lie")
	s.Must(s.host.PowerOff(s.ctx))
	s.Must(s.host.PowerOn(s.ctx))
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	_, err := s.AwaitNode(s.waitContext(), s.host.Name(), "the host to take work again", func(n *corev1.Node) bool {
		return cluster.NodeReady(n) && len(n.Spec.Taints) == 0
	})
	s.Must(err)
	s.checkLedgers()
}

func blockedFor(reason string) func(*v1alpha1.HostIncident) bool {
	return func(h *v1alpha1.HostIncident) bool {
		c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked)
		return c != nil && c.Status == metav1.ConditionTrue && c.Reason == reason
	}
}

// forgetFalseReadings resets the host. Within one boot, a false reading of Off counts against its device for five minutes,
// so Holdfast would not fence with it in the next case.
func (s *scenario) forgetFalseReadings() {
	s.Helper()
	s.Must(s.host.Reset(s.ctx))
	_, err := s.AwaitNode(s.waitContext(), s.host.Name(), "another boot", func(n *corev1.Node) bool { return n.Status.NodeInfo.BootID != s.boot })
	s.Must(err)
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
	_, err = s.AwaitProfile(s.waitContext(), "the BMC to count again", func(p *v1alpha1.FencingProfile) bool { return len(p.Status.Contradicted) == 0 })
	s.Must(err)
	s.awaitHealthy()
	s.awaitAppsReady()
}

// checkDeviceDistrusted checks that the device is no longer trusted, that nothing is released for longer than proof and
// release take together, and that the verdict becomes the given one.
func (s *scenario) checkDeviceDistrusted(settles string) {
	s.Helper()
	hi := s.awaitIncident("a device that is not trusted", func(h *v1alpha1.HostIncident) bool { return slices.Contains(h.Status.Distrusted, "ipmi") })
	s.markTime("detected")
	s.Logf("device distrusted after %v: %s, %+v", s.times["detected"], hi.Status.Verdict, hi.Status.Findings)
	s.awaitIncident(settles, verdictIs(settles))
	s.checkNothingReleased()
	s.markTime("held")
	hi = s.awaitIncident("no proof", func(*v1alpha1.HostIncident) bool { return true })
	if cluster.ConditionTrue(hi.Status.Conditions, v1alpha1.ConditionProofEstablished) {
		s.Error("a device with a false reading was accepted as proof")
	}
	if !s.host.Powered() {
		s.Error("the host lost its power")
	}
}

// checkNothingReleased checks that no guarded pod is released, for longer than proof and release take together.
func (s *scenario) checkNothingReleased() {
	s.Helper()
	var pods []*corev1.Pod
	for _, p := range s.guardedApps() {
		pods = append(pods, p.pod)
	}
	if gone, err := s.AwaitAnyGone(s.withTimeout(unprovenPeriod), pods...); !errors.Is(err, context.DeadlineExceeded) {
		s.Fatalf("%s was released without proof: %v", gone, err)
	}
	s.checkPodsUnchanged("a while without proof")
}

// unattachedApp is a ledger whose volume only Holdfast protects. Its writers are not checked: in this scenario the
// volume has two.
var unattachedApp = cluster.AppSpec{Name: "limit", Kind: "StatefulSet", Class: "permissive", Interval: "50ms"}

// singleDeviceLimit shows the limit of proof by a single device, which docs/limits.md documents. The host
// reaches neither the API nor the leader, and its device accepts Off, does nothing and reports Off. Holdfast believes
// it and releases the pods. An array that refuses the detached host protects the ledger from a second writer. A volume
// that is served to every host has two writers until the host is heard again. Then it is fenced at once.
func singleDeviceLimit(t *testing.T) {
	s := startScenario(t, freeHost, unattachedApp)
	s.markFault()
	s.Must(s.host.Cut(s.ctx, fault.Peers, fault.Both))
	s.Must(s.host.Cut(s.ctx, fault.API, fault.Both))
	s.Must(s.host.SetBMCMode(s.ctx, bmc.LieOff)) // while the host is still heard, a reading would expose the device
	s.awaitIncident("a false proof", conditionIsTrue(v1alpha1.ConditionProofEstablished))
	s.markTime("proven")
	if !s.host.Powered() {
		t.Fatal("the host has no power, so the BMC's reading is true")
	}
	hi := s.awaitIncident("Resolved", stepIs(v1alpha1.StepResolved))
	s.markTime("released")
	s.awaitSecondWriter(s.apps[1])
	s.checkDocumented("The only fence device gives a false reading")
	// Once the node controller has marked the host NotReady, its kubelet contradicts that as soon as it can. Otherwise
	// it only does so with its next report, minutes later.
	_, err := s.AwaitNode(s.waitContext(), s.host.Name(), "NotReady", func(n *corev1.Node) bool { return !cluster.NodeReady(n) })
	s.Must(err)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	heard := mono.Nanoseconds()
	s.Must(s.host.Heal(s.ctx, fault.All, fault.Both))
	s.awaitIncident("ProofRefuted", conditionIsTrue(v1alpha1.ConditionProofRefuted))
	s.awaitPowerLoss()
	s.times["recovered"] = time.Duration(mono.Nanoseconds() - heard)
	t.Logf("%s: the host that was declared lost was heard, and had no power %v later", hi.Name, s.times["recovered"])
	s.checkOnePowerLoss()
	s.awaitIncident("Blocked, because the only device is no longer trusted", func(h *v1alpha1.HostIncident) bool {
		ended := !slices.ContainsFunc(h.Status.Attempts, func(a v1alpha1.Attempt) bool { // a weak device refuses some sessions
			return a.State == v1alpha1.AttemptIntended || a.State == v1alpha1.AttemptAccepted
		})
		return ended && len(h.Status.Attempts) > 2 && cluster.ConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked)
	})
	s.apps = s.apps[:1] // the other app had two writers
	s.powerOnAfter("only the taint that needs no proof", func(n *corev1.Node) bool {
		return hasTaint(n, v1alpha1.TaintFenced) && !hasTaint(n, v1alpha1.TaintOutOfService)
	})
}

// awaitPowerLoss waits until the host has lost its power.
func (s *scenario) awaitPowerLoss() {
	s.Helper()
	s.poll("the host to lose its power", func() (bool, error) {
		n, err := s.PowerLosses(s.host.Name(), s.faultAt)
		return n > 0, err
	})
}

// checkDocumented checks that docs/limits.md has the text.
func (s *scenario) checkDocumented(words string) {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(s.Lab.Root(), "docs", "limits.md"))
	s.Must(err)
	if !strings.Contains(string(text), words) {
		s.Errorf("docs/limits.md does not say %q", words)
	}
}

// awaitNoEndpoints waits until the app's Service has no ready endpoint.
func (s *scenario) awaitNoEndpoints(p testApp) {
	s.Helper()
	s.poll("the Service of "+p.Name+" to lead nowhere", func() (bool, error) {
		changes := p.Endpoints.Changes()
		return len(changes) > 0 && len(changes[len(changes)-1].Ready) == 0, nil
	})
}

// checkOnlyWriter checks that since the fault only this host, in this boot, wrote to the guarded volumes.
func (s *scenario) checkOnlyWriter() {
	s.Helper()
	for _, p := range s.guardedApps() {
		writers, err := p.Writers(s.ctx, s.faultAt, mono.Nanoseconds())
		s.Must(err)
		if len(writers) != 1 || writers[0].Host != s.host.Name() || writers[0].Boot != s.boot {
			s.Errorf("writers of %s: %+v, want %s in boot %s alone", p.Name, writers, s.host.Name(), s.boot)
		}
	}
}

// checkWritesAfterFailover checks how often the host wrote to each guarded volume after another host had.
func (s *scenario) checkWritesAfterFailover(host string, times int) {
	s.Helper()
	for _, p := range s.guardedApps() {
		writers, err := p.Writers(s.ctx, s.faultAt, mono.Nanoseconds())
		s.Must(err)
		i := slices.IndexFunc(writers, func(w cluster.Writer) bool { return w.Host != host })
		if i < 0 {
			s.Errorf("only %s wrote to the volume of %s: %+v", host, p.Name, writers)
			continue
		}
		late, err := p.Writers(s.ctx, writers[i].First, mono.Nanoseconds())
		s.Must(err)
		for _, w := range late {
			if w.Host == host && w.Count != times {
				s.Errorf("%s wrote %d times to the volume of %s after another host did, want %d", host, w.Count, p.Name, times)
			}
		}
	}
}

// offCommands returns the Off commands to the host's device since the fault.
func (s *scenario) offCommands() []bmc.Call {
	s.Helper()
	calls, err := s.BMCCalls(s.host.Name(), s.faultAt)
	s.Must(err)
	return cluster.OffCommands(calls)
}

// checkOnePowerLoss checks that the host lost its power once, however many commands were sent.
func (s *scenario) checkOnePowerLoss() {
	s.Helper()
	if n, err := s.PowerLosses(s.host.Name(), s.faultAt); err != nil || n != 1 {
		s.Errorf("the host lost its power %d times, %v; want once", n, err)
	}
}
