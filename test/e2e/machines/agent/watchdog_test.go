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

// newArmedHost returns a host whose agent has announced a bound. Its pod has a volume of that plugin.
func newArmedHost(t *testing.T, plugin string) (*host, guest.Events) {
	t.Helper()
	h := newHost(t)
	h.run(guest.ConfigureSystemd("RebootWatchdogSec=0"))
	h.mountVolume(plugin, "--bind /srv")
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitLimit)
	t.Cleanup(cancel)
	events, err := h.Watch(ctx)
	h.must(err)
	h.startAgent(watchdogFlags...)
	h.awaitRenewal("a bound", hasBound)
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
	h.t.Logf("the reset came %.1f s after the last renewal, which promised %s", reset.Sub(last.at).Seconds(), last.bound())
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
			h, events := newArmedHost(t, "iscsi")
			fault := time.Now()
			h.must(h.Launch(h.ctx(), script))
			h.checkReset(events, fault)
		})
	}
}

func TestWatchdogIsFedUntilTheAPIIsLost(t *testing.T) {
	h, events := newArmedHost(t, "iscsi")
	unfed := time.Now().Add(2 * watchdogTimeout)
	h.awaitRenewal("a renewal that only a fed watchdog allows", func(r renewal) bool { return r.at.After(unfed) })
	fault := time.Now()
	h.must(h.net.cut(apiAddress))
	h.checkReset(events, fault)
}

// systemd runs the hook after the point at which it would have taken the watchdog over.
func TestWatchdogEndsARebootThatHangs(t *testing.T) {
	h, events := newArmedHost(t, "iscsi")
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

func TestWatchdogIsStoppedWithoutAVolume(t *testing.T) {
	h, _ := newArmedHost(t, "projected")
	if states := strings.Fields(h.run(fmt.Sprintf("cat %s; systemctl stop witness; cat %[1]s", watchdogState))); !slices.Equal(states, []string{"active", "inactive"}) {
		t.Errorf("before and after the agent's exit the watchdog is %q, want active and inactive", states)
	}
	if last := h.api.lastRenewal(); hasBound(last) {
		t.Errorf("the Lease still promises a reset: %+v", last)
	}
}

func TestNoBoundWhileSystemdUsesTheWatchdog(t *testing.T) {
	h := newHost(t)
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
