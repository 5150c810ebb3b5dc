// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import "github.com/holdfast-dev/holdfast/engine/evidence"

// attestationKind returns the kind of an attestation as proof. A plain attestation is the weakest proof. One
// that confirms an Off command is as strong as a reading of Off: the device had read the power of this machine in this
// boot and accepted the command, and the human has seen the effect that the device cannot report. missing says why the
// attestation does not count.
func (in *input) attestationKind(a evidence.Attestation) (kind evidence.ProofKind, missing string) {
	if a.ReturnedAs != "" {
		return evidence.ProofAttested, "" // a machine that runs is neither off nor removed
	}
	if a.MachineRemoved != "" {
		return in.removalKind(a)
	}
	if a.ConfirmsOff == "" {
		return evidence.ProofAttested, ""
	}
	for _, x := range in.Journal.Attempts {
		if in.Journal.Name+"/"+x.ID != a.ConfirmsOff {
			continue
		}
		pw := in.power(x.Method)
		switch {
		case !x.Accepted():
			return evidence.ProofNone, "the device is not known to have taken " + x.ID
		case x.PowerBefore != evidence.PowerOn && x.PowerBefore != evidence.PowerOff:
			return evidence.ProofNone, "the device had not read the power of this machine before " + x.ID
		case a.FirstSeen < x.StateSince:
			return evidence.ProofNone, "it was written before the device took " + x.ID
		case in.Journal.Distrusts(x.Method):
			return evidence.ProofNone, x.Method + " gave a false reading in this incident"
		case !pw.CoversHost || pw.Strength < evidence.StrengthPowerOff:
			return evidence.ProofNone, x.Method + " does not switch the node off"
		}
		return evidence.ProofConfirmedOff, ""
	}
	return evidence.ProofNone, "this incident has no Off command " + a.ConfirmsOff
}

// IsConfirmedOff reports whether the proof is a device's Off command that an attestation confirms.
func (p Proof) IsConfirmedOff() bool { return p.Kind == evidence.ProofConfirmedOff }

// IsStrongAttestation reports whether the proof is an attestation that is as strong as a device's reading.
func (p Proof) IsStrongAttestation() bool { return evidence.IsStrongAttestation(p.Kind.Method()) }

// overrides reports whether an attestation counts whatever minimumProof says.
func (in *input) overrides(a evidence.Attestation) bool { return in.missingForOverride(a) == "" }

// missingForOverride says why an attestation does not set minimumProof aside. No device could contradict it while the
// host's fence devices are not known.
func (in *input) missingForOverride(a evidence.Attestation) string {
	switch {
	case a.Overrides == "":
		return "attest again with --override, or set Attested in the apps that are to move, and in the FencingProfile of the node"
	case !in.Journal.Open() || a.Overrides != in.Journal.Name:
		return "it overrides that only for the incident " + a.Overrides
	case !a.OverrideChecked:
		return "the admission policies were not proven all the time since it was created: attest again when kubectl get guardconfig shows them as effective"
	}
	return in.whyDevicesUnknown()
}
