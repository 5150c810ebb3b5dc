// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// TestCase9HostReboots: a host is rebooted or shut down without a drain. It takes a minute to boot, and Holdfast may
// switch it on.
func TestCase9HostReboots(t *testing.T) {
	runCase(t, 9,
		variant{"announced", false, rebootAnnounced},
		variant{"unannounced", false, rebootUnannounced},
		variant{"shut down for good", false, shutDown},
		variant{"unplugged after a shutdown and attested", false, shutDownAndAttested},
	)
}

const (
	bootTime = time.Minute
	// maxShutDown is the longest downtime of an app whose host shuts down for good.
	maxShutDown = time.Minute
	// defaultCheck is the default interval in seconds at which a FencingProfile checks its devices. The lab checks them
	// every 5 s, which would take all sessions of a slow BMC.
	defaultCheck = 60
)

// startRebootScenario starts a scenario on a host that takes a minute to boot. Holdfast may switch it on again after a
// fence.
func startRebootScenario(t *testing.T) *scenario {
	s := startScenario(t, freeHost, secondApp...)
	s.extraWait = 2 * bootTime // the boot, and readings of the device
	s.Must(s.host.SetBootTime(bootTime))
	var labCheck int32
	s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) {
		p.AfterRelease = v1alpha1.AfterReleasePowerOn
		labCheck, p.CheckEverySeconds = p.CheckEverySeconds, defaultCheck
	}))
	s.Must(s.AwaitProfileChecked(s.ctx))
	s.Cleanup(func() {
		if err := s.host.SetBootTime(0); err != nil {
			s.Error(err)
		}
		if err := s.changeProfile(func(p *v1alpha1.FencingProfileSpec) {
			p.AfterRelease, p.CheckEverySeconds = v1alpha1.AfterReleaseStayOff, labCheck
		}); err != nil {
			s.Error(err)
		}
	})
	return s
}

// rebootAnnounced: nothing is fenced, the apps return to their host, and no incident stays open. The other hosts are
// cordoned: if the kubelet reports the end of a pod in time, Kubernetes would start it there at once.
func rebootAnnounced(t *testing.T) {
	s := startRebootScenario(t)
	for _, h := range s.Lab.Hosts() {
		if h.Name() != s.host.Name() {
			_, err := s.Kubectl(s.ctx, "cordon", h.Name())
			s.Must(err)
		}
	}
	s.markFault()
	s.Must(s.host.Reboot(s.ctx))
	s.awaitRebooted()
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
	s.Must(s.AwaitServed(s.waitContext()))
	s.markTime("recovered")
	for _, p := range s.guardedApps() {
		now, err := p.AwaitPod(s.waitContext(), p.pod.Name+" to be back", cluster.PodReady)
		s.Must(err)
		if now.Spec.NodeName != s.host.Name() {
			t.Errorf("%s is on %s, want it back on %s", now.Name, now.Spec.NodeName, s.host.Name())
		}
	}
	if offs := s.offCommands(); len(offs) != 0 {
		t.Errorf("a rebooting host was commanded off: %+v", offs)
	}
	s.checkLedgers()
}

// awaitRebooted waits until the host accepts pods again in another boot.
func (s *scenario) awaitRebooted() {
	s.Helper()
	_, err := s.AwaitNode(s.waitContext(), s.host.Name(), s.host.Name()+" to take work in another boot", func(n *corev1.Node) bool {
		return n.Status.NodeInfo.BootID != s.boot && cluster.NodeReady(n) && len(n.Spec.Taints) == 0
	})
	s.Must(err)
}

// rebootUnannounced: the host is silent for too long and is fenced. Holdfast switches it on again, and it returns
// without help.
func rebootUnannounced(t *testing.T) {
	s := startRebootScenario(t)
	s.markFault()
	s.Must(s.host.Reset(s.ctx))
	s.checkFailoverWith(func(offs int) bool { return offs >= 1 })
	s.awaitReturn()
	calls, err := s.BMCCalls(s.host.Name(), s.faultAt)
	s.Must(err)
	if !slices.ContainsFunc(calls, func(c bmc.Call) bool { return c.Op == "set" && c.Value == "on" }) {
		t.Errorf("the host was not switched on by its device: %+v", calls)
	}
}

// shutDown: the apps do not wait for a reboot that does not come, whether or not the kubelet reported the end of the
// pods in time.
func shutDown(t *testing.T) {
	s := startRebootScenario(t)
	s.markFault()
	s.Must(s.host.ShutDown(s.ctx))
	for _, p := range slices.Backward(s.guardedApps()) { // the ledger last: its volume has to be detached
		_, err := p.AwaitPod(s.waitContext(), "a successor of "+p.pod.Name, func(now *corev1.Pod) bool { return now.UID != p.pod.UID && cluster.PodReady(now) })
		s.Must(err)
		s.Must(p.AwaitServed(s.waitContext()))
		s.markTime("recovered")
		t.Logf("%s serves elsewhere after %s", p.Name, s.times["recovered"])
		if *timed && s.times["recovered"] > maxShutDown {
			t.Errorf("%s was down for %v, want at most %v", p.Name, s.times["recovered"], maxShutDown)
		}
	}
	s.checkLedgers()
}

// shutDownAndAttested: the host's agent announces the shutdown, and its BMC is dead. An attestation ends the wait for a reboot.
func shutDownAndAttested(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.Must(s.InstallPlugin(s.ctx))
	s.markFault()
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Dead))
	s.Must(s.host.ShutDownUntold(s.ctx))
	s.awaitIncident("the wait for the reboot", func(h *v1alpha1.HostIncident) bool {
		return h.Status.Verdict == "Silent" && h.Status.ShutdownAnnouncedAt != nil
	})
	_, err := s.Shell(s.ctx, "kubectl guard attest "+s.host.Name()+" --override --reason 'both power cords are pulled' --yes")
	s.Must(err)
	s.markTime("held")
	s.Must(s.AwaitGone(s.withTimeout(time.Minute), s.pod))
	s.awaitServedElsewhere(s.apps[0])
	s.markTime("recovered")
	s.checkLedgers()
}
