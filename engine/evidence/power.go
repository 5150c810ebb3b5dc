// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"fmt"
	"slices"
	"time"
)

// PowerState is the power state that a fence device reports.
type PowerState uint8

const (
	// PowerUnread: not asked in this round, or no usable answer.
	PowerUnread PowerState = iota
	PowerOn
	PowerOff
	// PowerGone: the machine no longer exists at its provider.
	PowerGone
)

// String returns the name used in status.
func (p PowerState) String() string { return [...]string{"Unreadable", "On", "Off", "Gone"}[p] }

// Identity says whether a fence device belongs to the host of the snapshot.
type Identity uint8

const (
	// IdentityUnchecked: the device did not report an identity.
	IdentityUnchecked Identity = iota
	// IdentityMatches: the device reports the host's system UUID.
	IdentityMatches
	// IdentityDiffers: the device reports another system UUID, or cannot name a machine.
	IdentityDiffers
	// IdentityNeverOn: the profile or a drill vouches for a device that does not name its machine, but a part of it has not
	// read On in this boot of the host. Its Off may be that of another machine, or of an unused outlet.
	IdentityNeverOn
)

// String returns the name used in status.
func (i Identity) String() string {
	return [...]string{"Unchecked", "Matches", "Differs", "Unchecked"}[i]
}

// Strength orders proofs, weakest first.
type Strength uint8

const (
	// StrengthNone proves nothing.
	StrengthNone Strength = iota
	// StrengthDetached: the storage has confirmed that the host is cut off from the volumes. The processes may live on.
	StrengthDetached
	// StrengthAttested: a human attests the loss, and no evidence contradicts it.
	StrengthAttested
	// StrengthSelfFenced: the host announced that a hardware watchdog resets it, and has been silent for longer than
	// that takes.
	StrengthSelfFenced
	// StrengthPowerOff: the device was commanded Off and then read Off.
	StrengthPowerOff
	// StrengthGone: the machine no longer exists at its provider.
	StrengthGone
)

var strengthNames = [...]string{"None", "Detached", "Attested", "SelfFenced", "PowerOff", "Gone"}

// String returns the name used in status.
func (s Strength) String() string { return strengthNames[s] }

// StrengthNamed returns the strength that has this name in status and in settings, or StrengthNone.
func StrengthNamed(name string) Strength {
	return Strength(max(0, slices.Index(strengthNames[:], name)))
}

// Power is the latest reading of one fencing method, with the method's properties.
type Power struct {
	Method string
	Level  int
	// Strength and the two coverage fields say what a fence by this method would prove.
	Strength      Strength
	CoversHost    bool
	CoversDrivers []string
	// Detaches is true for a method without a device, which has the storage take the volumes from the host. Its readings come
	// from [Snapshot.ReadDetach], and say nothing about the host. Blocklists is true as well if it bans the host instead of
	// deleting attachments. Its readings then come from [Snapshot.ReadBlocklist].
	Detaches, Blocklists bool
	// Spares has the UIDs of the pods that stay bound, or that a ban does not cut off although it covers their driver. They stay held, and keep
	// no other pod from moving.
	Spares []string
	// KeepsOff is empty unless an Off command leaves something behind that keeps the host off. It then follows the words
	// "To switch it on, ".
	KeepsOff string
	// Erases names the data that an Off command erases, if there is any. Destroys is true if it does so even on a machine that
	// is off, and Reboots if the method can reboot the machine instead.
	Erases            string
	Destroys, Reboots bool

	State    PowerState
	Identity Identity
	// Stopping is set, with PowerOn, while the provider stops or destroys the machine. That can take minutes.
	Stopping bool
	// At is when the reading began, and Took how long it took.
	At   Instant
	Took time.Duration

	// The fields below cover all readings in this boot whose identity matched. They are kept while the device cannot be
	// read.

	// LastState is the state in the latest of these readings.
	LastState PowerState
	// OffSince is when the first reading of the latest unbroken run of Off or Gone was complete. The device had already
	// reported Off before any later sign of life. A run ends with another state, or with a gap longer than MaxOffGap.
	OffSince Instant
	// FirstOff is when the first reading of Off or Gone in this boot was complete. Later readings of On do not change
	// it, because a boot that was off does not come back. It is zero if not known.
	FirstOff Instant
	// HasOff is true when the device has ever read Off or Gone. LastOff is when the latest such reading was complete.
	HasOff  bool
	LastOff Instant
	// HasOn is true when the device has ever read On. LastOn is when the latest such reading began.
	HasOn  bool
	LastOn Instant
	// BackAt is when the device last read On after it could not be read, and AwaySince when its last reading before that began.
	// BackAt is zero if that has not happened.
	BackAt, AwaySince Instant
	// FalseOff comes from the status of the FencingProfile.
	FalseOff FalseOff

	// UnreadReason says why the device could not be read.
	UnreadReason string
	// BeingRead is true while a reading is under way and the device has not yet failed to answer.
	BeingRead bool
	// Awaited is true in that case, and also between two such readings.
	Awaited bool
	// NotAsked is true if the API server has not given the device's credentials.
	NotAsked bool
	// Unlisted is true if the method names no device for the host.
	Unlisted bool
}

// MayAnswerOn reports whether a reading is under way that may contradict a proof. The method's timeout ends it.
func (p Power) MayAnswerOn() bool { return p.BeingRead && !p.LastState.OffOrGone() }

// Attestation is a human's statement that a host is dead in one boot.
type Attestation struct {
	Name, UID string
	BootID    string
	// Created is by the API server's clock.
	Created time.Time
	// FirstSeen is when this observer first saw it. A later sign of life refutes it.
	FirstSeen Instant
	// ConfirmsOff names the Off command whose effect the human has seen on the machine, as "incident/attempt". It is
	// empty if no command is named.
	ConfirmsOff string
	// MachineRemoved is the system UUID of the machine that the human says is out of service for good. It is empty if
	// none is named.
	MachineRemoved string
	// ReturnedAs is the Node under whose name the human says that the machine has booted again. It may be empty.
	ReturnedAs string
	// Overrides names the incident for which the human sets minimumProof aside, or is empty. OverrideChecked is true if
	// admission is known to have checked the right to do so.
	Overrides       string
	OverrideChecked bool
	// At is when it was last read.
	At Instant
	// Valid is true while the attestation has not expired by any clock.
	Valid bool
}

// MaxOffGap is the longest time between two readings of Off that still counts as Off in between. No machine is switched
// on, boots and answers within it. Open incidents are reconciled more often than that.
const MaxOffGap = 6 * time.Second

// OffOrGone reports whether the host cannot run in this state.
func (p PowerState) OffOrGone() bool { return p == PowerOff || p == PowerGone }

// SaysOn reports whether the device may be this machine's and reads On.
func (p Power) SaysOn() bool {
	mayBeOfMachine := p.Identity == IdentityMatches || p.Identity == IdentityNeverOn
	return p.State == PowerOn && !p.Detaches && mayBeOfMachine
}

// Proves returns the strength that the method's present state, or a fence by it, would prove.
func (p Power) Proves() Strength {
	if p.State == PowerGone {
		return StrengthGone
	}
	return p.Strength
}

// Covers reports whether a fence by this method cuts off volumes of the CSI driver. A volume with an unknown driver is
// cut off only with the whole host. A machine that is gone covers everything.
func (p Power) Covers(driver string) bool {
	if p.CoversHost || p.State == PowerGone {
		return true
	}
	return driver != "" && slices.Contains(p.CoversDrivers, driver)
}

// WhyTooWeak says why a successful fence by this method would prove less than the minimum. It is empty if the method is
// strong enough.
func (p Power) WhyTooWeak(minimum Strength) string {
	if p.Proves() == StrengthNone || p.Proves() < minimum {
		return fmt.Sprintf("%s proves %s, and minimumProof is %s", p.Method, p.Proves(), minimum)
	}
	return ""
}

// UncutVolume names the first volume of the writers that none of the methods cuts off. It is empty if the methods
// together cut off every volume of every writer (invariant I1). A writer with unknown volumes is cut off only with the
// whole host. One that a method spares is left out, and a proof by that method does not release it.
func UncutVolume(writers []Writer, by []Power) string {
	cut := func(driver string) bool {
		return slices.ContainsFunc(by, func(p Power) bool { return p.Covers(driver) })
	}
	for _, w := range writers {
		if w.SparedBy(by) {
			continue
		}
		if len(w.Volumes) == 0 && !cut("") {
			return "the volumes of " + w.Describe()
		}
		for _, v := range VolumesToCut(w.Volumes) {
			if !cut(v.Driver) {
				return w.DescribeVolume(v)
			}
		}
	}
	return ""
}

// FewestMethods returns the methods needed to cut off every volume of the writers: the shortest prefix of the given
// list, without those that can be spared. It returns nil if all methods together leave a volume. Without writers it
// returns the first method.
func FewestMethods(writers []Writer, by []Power) []Power {
	for n := 1; n <= len(by); n++ {
		if UncutVolume(writers, by[:n]) != "" {
			continue
		}
		least := slices.Clone(by[:n])
		for i := 0; i < len(least) && len(least) > 1; {
			if rest := slices.Delete(slices.Clone(least), i, i+1); UncutVolume(writers, rest) == "" {
				least = rest
				continue
			}
			i++
		}
		return least
	}
	return nil
}
