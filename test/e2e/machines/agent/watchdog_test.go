// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/test/lab/guest"
)

const (
	// watchdogTimeout lets an emulated shutdown reach its last stage before the reset.
	watchdogTimeout = 15 * time.Second
	watchdogState   = "/sys/class/watchdog/watchdog0/state"
)

var watchdogFlags = []string{
	"--watchdog=" + guest.WatchdogDevice, "--watchdog-identities=" + guest.WatchdogIdentity,
	"--watchdog-timeout=" + watchdogTimeout.String(), "--watchdog-contact=20s", "--init-name-file=/proc/1/comm",
}

func hasBound(r renewal) bool { return r.bound() > 0 }

func standsBy(r renewal) bool { return r.annotations[wire.AnnotationStandby] == "true" }

// newArmedHost returns a host with a persistent volume, whose agent has announced a bound.
func newArmedHost(t *testing.T, flags ...string) (*host, guest.Events) {
	t.Helper()
	h, events := newWatchedHost(t, "iscsi", flags...)
	h.awaitRenewal("a bound", hasBound)
	return h, events
}

// newWatchedHost returns a host whose agent has a watchdog. Its pod has a volume of that plugin.
func newWatchedHost(t *testing.T, plugin string, flags ...string) (*host, guest.Events) {
	t.Helper()
	h := newHost(t)
	h.run(guest.ConfigureSystemd("RebootWatchdogSec=0"))
	h.mountVolume(plugin, "--bind /srv")
	ctx, cancel := context.WithTimeout(t.Context(), 4*waitLimit)
	t.Cleanup(cancel)
	events, err := h.Watch(ctx)
	h.must(err)
	h.startAgent(slices.Concat(watchdogFlags, flags)...)
	return h, events
}

// checkReset waits for the watchdog's reset. It must come after the fault, and within the bound of the last renewal.
func (h *host) checkReset(events guest.Events, fault time.Time) {
	h.t.Helper()
	fired, err := events.Await(guest.WatchdogFired)
	h.must(err)
	reset, err := events.Await(guest.Reset)
	h.must(err)
	last := h.api.lastRenewal()
	h.t.Logf("the reset came %.1f s after the last renewal, which promised %s and is a proof after %s", reset.Sub(last.at).Seconds(),
		last.bound(), evidence.AgentLease{ResetWithin: last.bound()}.ResetCertainAfter())
	if fired.Before(fault) {
		h.t.Errorf("the watchdog fired %s before the fault", fault.Sub(fired))
	}
	if reset.After(last.at.Add(last.bound())) {
		h.t.Error("the reset came later than promised")
	}
}

func TestWatchdogResetsWithinTheBound(t *testing.T) {
	t.Parallel()
	for says, script := range map[string]string{
		"the agent is killed":                   "systemctl kill --signal=KILL witness",
		"the agent exits and leaves a volume":   "systemctl stop witness",
		"the kernel panics and does not reboot": "echo 0 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger",
	} {
		t.Run(says, func(t *testing.T) {
			h, events := newArmedHost(t)
			fault := time.Now()
			h.must(h.Launch(h.ctx(), script))
			h.checkReset(events, fault)
		})
	}
}

// restoreAPI ends an outage, and waits until the agent promises a reset again.
func (h *host) restoreAPI() {
	h.t.Helper()
	before := h.api.lastRenewal()
	h.must(h.net.heal(apiAddress))
	next := h.awaitRenewal("a bound after the outage", func(r renewal) bool { return r.number > before.number && hasBound(r) })
	h.t.Logf("the API took no renewal for %.1f s", next.at.Sub(before.at).Seconds())
}

// outlast waits until the agent has renewed its Lease for longer than a watchdog that is not fed would allow.
func (h *host) outlast(timeout time.Duration) {
	h.t.Helper()
	unfed := time.Now().Add(2 * timeout)
	h.awaitRenewal("a renewal that only a fed watchdog allows", func(r renewal) bool { return r.at.After(unfed) })
}

func TestPatientWatchdogOutlastsARestartOfTheAPI(t *testing.T) {
	const contact, timeout = forecast.PatientContactSeconds * time.Second, forecast.PatientTimeoutSeconds * time.Second
	h, events := newArmedHost(t, "--watchdog-contact="+contact.String(), "--watchdog-timeout="+timeout.String())
	h.must(h.net.cut(apiAddress))
	h.awaitShell(`((SECONDS > 60))`) // the outage
	h.restoreAPI()
	h.outlast(timeout)
	fault := time.Now()
	h.must(h.net.cut(apiAddress))
	h.checkReset(events, fault)
}

func TestWatchdogIsFedAgainWhenTheAPIIsBack(t *testing.T) {
	h, events := newArmedHost(t)
	h.must(h.net.cut(apiAddress))
	h.awaitShell(`journalctl --unit=witness --grep='the watchdog is not fed' --quiet`)
	h.restoreAPI()
	h.outlast(watchdogTimeout)
	fault := time.Now()
	h.must(h.net.cut(apiAddress))
	h.checkReset(events, fault)
}

// systemd runs the hook after the point at which it would have taken the watchdog over.
func TestWatchdogEndsARebootThatHangs(t *testing.T) {
	h, events := newArmedHost(t)
	const hangs = "the last stage hangs"
	h.write("/usr/lib/systemd/system-shutdown/hang", "#!/bin/sh\necho "+hangs+" >/dev/console\nkill -STOP 1 $PPID $$")
	fault := time.Now()
	h.must(h.net.cut(apiAddress))
	h.must(h.Launch(h.ctx(), "systemctl reboot"))
	h.checkReset(events, fault)
	if console, err := h.Console(); !strings.Contains(console, hangs) {
		t.Errorf("the reset came before the last stage of the shutdown (%v)", err)
	}
}

const unmountVolume = "umount /var/lib/kubelet/pods/1/volumes/kubernetes.io~iscsi/data"

func TestWatchdogIsArmedOnlyForAVolume(t *testing.T) {
	const timeForRestart = "--watchdog-timeout=30s"
	h, _ := newWatchedHost(t, "projected", timeForRestart)
	h.awaitRenewal("standby", standsBy)
	if state := h.run("cat " + watchdogState); state != "inactive" {
		t.Errorf("before the first volume the watchdog is %s", state)
	}
	h.mountVolume("iscsi", "--bind /srv")
	h.awaitRenewal("a bound", hasBound)

	// The next agent finds a running timer and no volume.
	h.run("systemctl stop witness; " + unmountVolume + "; grep -x active " + watchdogState)
	h.startAgent(slices.Concat(watchdogFlags, []string{timeForRestart})...)
	h.awaitRenewal("the withdrawal", standsBy)
	h.awaitShell("grep -qx inactive " + watchdogState)
	h.run("systemctl is-active witness") // a reset would have ended it
	if last := h.api.lastRenewal(); hasBound(last) {
		t.Errorf("the Lease still promises a reset: %+v", last)
	}
}

func TestWatchdogIsStoppedWithoutAVolume(t *testing.T) {
	h, _ := newArmedHost(t)
	h.mountVolume("projected", "--bind /srv")
	h.run(unmountVolume)
	if states := strings.Fields(h.run(fmt.Sprintf("cat %s; systemctl stop witness; cat %[1]s", watchdogState))); !slices.Equal(states, []string{"active", "inactive"}) {
		t.Errorf("before and after the agent's exit the watchdog is %q, want active and inactive", states)
	}
	if last := h.api.lastRenewal(); hasBound(last) {
		t.Errorf("the Lease still promises a reset: %+v", last)
	}
}

func TestNoBoundWhileSystemdUsesTheWatchdog(t *testing.T) {
	h := newHost(t)
	h.mountVolume("iscsi", "--bind /srv")
	h.startAgent(watchdogFlags...)
	awaitRefusal := func(setting string) {
		t.Helper()
		r := h.awaitRenewal("the advice to clear "+setting, func(r renewal) bool {
			return strings.Contains(r.annotations[wire.AnnotationUnable], "set "+setting+"=0 in")
		})
		if hasBound(r) {
			t.Errorf("with %s, the Lease promises a reset: %+v", setting, r)
		}
	}
	awaitRefusal("RebootWatchdogSec") // Debian's default
	for _, setting := range []string{"RuntimeWatchdogSec", "RebootWatchdogSec", "KExecWatchdogSec"} {
		h.run(guest.ConfigureSystemd("RuntimeWatchdogSec=0", "RebootWatchdogSec=0", "KExecWatchdogSec=0"))
		h.awaitRenewal("a bound without advice", func(r renewal) bool { return hasBound(r) && r.annotations[wire.AnnotationUnable] == "" })
		h.run(guest.ConfigureSystemd("RebootWatchdogSec=0", setting+"=1min"))
		awaitRefusal(setting)
	}
}
