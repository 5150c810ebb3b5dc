// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"maps"
	"slices"
)

// ProofKind says how it was proven that a host cannot write any more. All that follows from the kind stands in its row of
// proofs. The linter refuses a switch or a map that leaves a kind out.
type ProofKind uint8

const (
	// ProofNone is no proof, or one that this version does not know. It permits nothing.
	ProofNone ProofKind = iota
	// ProofDetached: the CSI drivers have confirmed that the guarded volumes are detached.
	ProofDetached
	// ProofBlocklisted: Ceph refuses the addresses from which the host mounts the guarded volumes. Other volumes may be detached.
	ProofBlocklisted
	// ProofAttested: a human attests that the host is dead in this boot.
	ProofAttested
	// ProofSelfFenced: the host's own watchdog must have reset it by now.
	ProofSelfFenced
	// ProofPowerOff: a device was commanded Off, and then read Off.
	ProofPowerOff
	// ProofConfirmedOff: a device accepted an Off command, and a human has seen its effect.
	ProofConfirmedOff
	// ProofDeviceGone: a device reports that the machine does not exist any more.
	ProofDeviceGone
	// ProofProviderGone: the provider's own controller reports that, and the host is silent.
	ProofProviderGone
	// ProofMachineRemoved: a human attests that the machine is out of service for good.
	ProofMachineRemoved
)

// Names of the proofs that need no fencing method. They stand in a proof in place of the method's name, and in
// Journal.Distrusted once that proof was refuted. No fencing method can have a name with a plus sign.
const (
	MethodAttestation    = "attestation"
	MethodSelfFence      = "self-fence"
	MethodConfirmedOff   = "device+attestation"
	MethodProvider       = "provider+silence"
	MethodMachineRemoved = "removal+attestation"
)

// giver says who gives a proof. The zero value is nobody.
type giver uint8

const (
	byDevice giver = iota + 1
	byWatchdog
	byStorage
	byProvider
	byHuman
)

// proofRow is the meaning of a kind of proof. The zero value of every field is the careful one.
type proofRow struct {
	strength Strength
	// reason is that of the condition ProofEstablished.
	reason string
	giver  giver
	// method is the name of a proof that needs no fencing method. knownByMethod is true if only that name tells a stored proof
	// of this kind from another of its strength.
	method        string
	knownByMethod bool
	// byBan is true if a stored proof of this kind says that the blocklist is one of its parts.
	byBan bool
	// stopsHost is true if nothing runs on the host any more, as far as the proof covers it.
	stopsHost bool
	// survivesLife is true if a sign of life does not refute the proof.
	survivesLife bool
	// machineGone is true if the machine does not exist any more. One that a human has put out of service still does.
	machineGone bool
}

var proofs = map[ProofKind]proofRow{
	ProofNone:           {},
	ProofDetached:       {strength: StrengthDetached, reason: "VolumesDetached", giver: byStorage, survivesLife: true},
	ProofBlocklisted:    {strength: StrengthDetached, reason: "Blocklisted", giver: byStorage, survivesLife: true, byBan: true},
	ProofAttested:       {strength: StrengthAttested, reason: "AttestedDead", giver: byHuman, stopsHost: true, method: MethodAttestation},
	ProofSelfFenced:     {strength: StrengthSelfFenced, reason: "SelfFenced", giver: byWatchdog, stopsHost: true, method: MethodSelfFence},
	ProofPowerOff:       {strength: StrengthPowerOff, reason: "VerifiedOff", giver: byDevice, stopsHost: true},
	ProofConfirmedOff:   {strength: StrengthPowerOff, reason: "AttestedDead", giver: byHuman, stopsHost: true, method: MethodConfirmedOff, knownByMethod: true},
	ProofDeviceGone:     {strength: StrengthGone, reason: "VerifiedGone", giver: byDevice, stopsHost: true, machineGone: true},
	ProofProviderGone:   {strength: StrengthGone, reason: "VerifiedGone", giver: byProvider, stopsHost: true, machineGone: true, method: MethodProvider, knownByMethod: true},
	ProofMachineRemoved: {strength: StrengthGone, reason: "AttestedDead", giver: byHuman, stopsHost: true, method: MethodMachineRemoved, knownByMethod: true},
}

var proofKinds = slices.Sorted(maps.Keys(proofs))[1:]

// ProofKinds lists all kinds but ProofNone.
func ProofKinds() []ProofKind { return slices.Clone(proofKinds) }

// ProofKindOf derives the kind of a proof from what an incident stores: its strength, the names of its methods, and whether
// the blocklist is one of them.
func ProofKindOf(strength Strength, method string, byBan bool) ProofKind {
	ofStrength := ProofNone
	for _, kind := range proofKinds {
		switch row := proofs[kind]; {
		case row.knownByMethod && row.method == method:
			return kind
		case !row.knownByMethod && row.strength == strength && row.byBan == byBan:
			ofStrength = kind
		}
	}
	return ofStrength
}

// Strength is what an app's minimumProof is compared with.
func (k ProofKind) Strength() Strength { return proofs[k].strength }

// Reason is that of the condition ProofEstablished. It is empty for ProofNone.
func (k ProofKind) Reason() string { return proofs[k].reason }

// Method is the name that stands in the proof in place of a fencing method's. It is empty if a fencing method gives the proof.
func (k ProofKind) Method() string { return proofs[k].method }

// HostMayRun reports whether processes may still run on the host in spite of the proof.
func (k ProofKind) HostMayRun() bool { return !proofs[k].stopsHost }

// RefutedByLife reports whether a sign of life in the same boot shows the proof to be false.
func (k ProofKind) RefutedByLife() bool { return !proofs[k].survivesLife }

// MachineGone reports whether the proof says that the machine does not exist any more.
func (k ProofKind) MachineGone() bool { return proofs[k].machineGone }

// ByMachine reports whether the host's own machine gives the proof, by its fence device or its watchdog. Others only tell
// about that machine.
func (k ProofKind) ByMachine() bool { return k.givenBy(byDevice, byWatchdog) }

// ByHuman reports whether the proof is an attestation.
func (k ProofKind) ByHuman() bool { return k.givenBy(byHuman) }

// ByBan reports whether the proof rests on Ceph's blocklist.
func (k ProofKind) ByBan() bool { return proofs[k].byBan }

// IsStatement reports whether the proof is the word of a human, a provider or a watchdog, which no fencing method reads back.
// It counts only together with the host's silence.
func (k ProofKind) IsStatement() bool { return k.givenBy(byHuman, byProvider, byWatchdog) }

func (k ProofKind) givenBy(givers ...giver) bool { return slices.Contains(givers, proofs[k].giver) }

// IsStrongAttestation reports whether the method name is of an attestation that is as strong as a device's reading.
func IsStrongAttestation(method string) bool {
	return ProofKindOf(StrengthNone, method, false).ByHuman()
}
