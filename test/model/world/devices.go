// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Device is the true state of a fence device, or a method that detaches or bans.
type Device struct {
	evidence.Power
	// Duration is the length of each session with the device. Most devices take no time that matters.
	Duration time.Duration
	OnRead   func(truth evidence.PowerState) evidence.PowerState
	// OnCommand returns the device's answer to a command, and applies its effect if it has one.
	// It is nil for a device that obeys.
	OnCommand func(w *World, effect func()) evidence.AttemptState
	// StopsIn is how long it says "stopping" before an obeyed Off command takes effect.
	StopsIn time.Duration
	// identityLostAt is when it last ceased to name the host's machine.
	identityLostAt time.Duration
	// IsPlug: the device does not name its machine. Swapped: it is truly that of another host, which has this host's.
	IsPlug, Swapped bool
	// Apart: the device outlives a dark host, as an outlet does, and reads On until it is commanded off.
	Apart bool
	// Verified and Refuted are results of drills.
	Verified, Refuted bool
	// ordersOff: the driver has left an order to keep the host off.
	ordersOff, CannotCleanUp bool
}

// actualState returns the truth, which an honest device reports: of its host, or of the volumes that it cuts.
func (d *Device) actualState(w *World) evidence.PowerState {
	if d.Swapped {
		return evidence.PowerOn
	}
	if d.CoversHost && (w.Host.Destroyed || w.Host.replaces != "" && w.ObservedHost().SystemUUID == w.Host.replaces) {
		return evidence.PowerGone
	}
	if d.isDark(w) {
		return evidence.PowerUnread
	}
	if w.Now < w.stoppingUntil || d.CoversHost && w.Host.Dark && !w.Host.SwitchedOff {
		return evidence.PowerOn
	}
	if (d.CoversHost && (!w.Host.Powered || w.Host.asleep == hibernated)) || (!d.CoversHost && w.cutBy[d.Method]) {
		return evidence.PowerOff
	}
	return evidence.PowerOn
}

// isDark reports whether the device has died with its host.
func (d *Device) isDark(w *World) bool { return w.Host.Dark && !d.Apart }

// AddDevice gives the host a fence device on the next level. The device obeys, tells the truth, and covers the host.
func (w *World) AddDevice(method string) *Device {
	d := &Device{OnRead: Honest,
		Power: evidence.Power{Method: method, Level: len(w.Devices) + 1, Strength: evidence.StrengthPowerOff,
			CoversHost: true, Identity: evidence.IdentityMatches}}
	w.Devices = append(w.Devices, d)
	return d
}

// Device returns the device of a method, or nil.
func (w *World) Device(method string) *Device {
	for _, d := range w.Devices {
		if d.Method == method {
			return d
		}
	}
	return nil
}

func losesIdentity(now evidence.Identity) func(*World, []string) error {
	return func(w *World, a []string) error {
		return onDevice(func(d *Device) { d.Identity, d.identityLostAt = now, w.Now })(w, a)
	}
}

// Honest is the OnRead of a device that tells the truth.
func Honest(truth evidence.PowerState) evidence.PowerState { return truth }

func always(s evidence.PowerState) func(evidence.PowerState) evidence.PowerState {
	return func(evidence.PowerState) evidence.PowerState { return s }
}

// command gives the device a command, and returns its answer.
func (d *Device) command(w *World, effect func()) evidence.AttemptState {
	if d.isDark(w) {
		return evidence.AttemptFailed
	}
	switch {
	case d.OnCommand != nil:
		return d.OnCommand(w, effect)
	case d.StopsIn > 0 && w.Now < w.stoppingUntil:
	case d.StopsIn > 0 && w.Host.Powered:
		w.stopSlowly(d.StopsIn, effect)
	default:
		return w.acceptCommand(effect)
	}
	return evidence.AttemptAccepted
}

// commandTime is how long an accepted command needs to take effect.
const commandTime = 300 * time.Millisecond

func (w *World) acceptCommand(effect func()) evidence.AttemptState {
	w.Schedule(commandTime, effect)
	return evidence.AttemptAccepted
}

// applyOff is the effect of an Off command for a boot. unnoticed is true if the journal cannot know that the host has power.
func (w *World) applyOff(d *Device, boot string, unnoticed bool) {
	if !d.CoversHost {
		w.Logf("the node is cut from the volumes of %s by command", strings.Join(d.CoversDrivers, ", "))
		w.cutBy[d.Method] = true
		return
	}
	if w.Host.Dark {
		w.Host.SwitchedOff = true
	}
	if w.Host.Powered {
		w.Logf("the node's power goes off by command")
		w.losePower()
		w.Host.SwitchedOff, w.Host.OffUnnoticed, w.Host.OffHitNextBoot = true, unnoticed, w.Host.Node.BootID != boot
		w.Host.Interruptions++
	}
}

// stopSlowly has the provider say "stopping" for a time. Then it does what it was asked.
func (w *World) stopSlowly(takes time.Duration, effect func()) {
	w.stoppingUntil = w.Now + takes
	w.Schedule(takes, effect)
}

// restorePower is the effect of an On command.
func (w *World) restorePower() {
	if w.Host.Dark {
		w.Host.SwitchedOff = false
	} else if !w.Host.Powered && !w.Host.Destroyed {
		w.Logf("the node's power comes back by command")
		w.Reboot()
	}
}

// defaultTimeout is the default of a method's timeoutSeconds.
const defaultTimeout = 5 * time.Second

// Timeout returns the method's timeoutSeconds. A device that needs more than half of it is not ready.
func (d *Device) Timeout() time.Duration {
	return max(defaultTimeout, (2 * d.Duration).Round(time.Second))
}

// Settle returns the method's settleSeconds.
func (d *Device) Settle() time.Duration { return max(journal.DefaultSettle, d.Timeout()) }

// Reading returns what the device says now.
func (w *World) Reading(d *Device) evidence.Power {
	p := d.Power
	p.State = d.OnRead(d.actualState(w))
	p.Stopping = w.Now < w.stoppingUntil && p.State == evidence.PowerOn
	return p
}
