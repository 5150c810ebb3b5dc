// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// inhibits is true while logind lists the agent's lock.
const inhibits = "systemd-inhibit --list | grep -q Holdfast"

func newAnnouncingHost(t *testing.T) *host {
	t.Helper()
	h := newHost(t)
	h.mountVolume("projected", "-t tmpfs none")
	h.startAgent("--announce-shutdowns")
	h.awaitFacts("the agent to hear logind", func(f wire.Facts) bool { return f.Shutdowns == wire.Alive })
	h.run(inhibits)
	if early := h.api.lastRenewal().annotations[wire.AnnotationShutdown]; early != "" {
		t.Fatalf("before any shutdown, the Lease says %q", early)
	}
	return h
}

func (h *host) awaitAnnouncement() {
	h.t.Helper()
	h.awaitRenewal("the announcement of the end of boot "+h.boot, func(r renewal) bool {
		shutdown := wire.ParseShutdown(r.annotations[wire.AnnotationShutdown])
		return shutdown.Announced && shutdown.BootID == h.boot
	})
}

func TestShutdownIsAnnounced(t *testing.T) {
	t.Parallel()
	script := func(text string) func(*host) error { return func(h *host) error { return h.Launch(h.ctx(), text) } }
	for says, shutDown := range map[string]func(*host) error{
		"systemctl reboot": script("systemctl reboot"),
		"reboot":           script("reboot"),
		"shutdown now":     script("shutdown now"),
		"the power button": func(h *host) error { return h.PressPowerButton(h.ctx()) },
		"a drill": func(h *host) error {
			return h.manager.PowerOff(h.ctx(), agentAddress, wire.PowerOffRequest{BootID: h.boot, Reason: "a test"})
		},
	} {
		t.Run(says, func(t *testing.T) {
			h := newAnnouncingHost(t)
			h.must(shutDown(h))
			h.awaitAnnouncement()
		})
	}
}

func TestShutdownIsAnnouncedAfterARestart(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"dbus", "systemd-logind"} {
		t.Run(unit, func(t *testing.T) {
			h := newAnnouncingHost(t)
			h.run("systemctl restart " + unit)
			h.awaitShell(inhibits)
			h.must(h.Launch(h.ctx(), "systemctl reboot"))
			h.awaitAnnouncement()
		})
	}
}
