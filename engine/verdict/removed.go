// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// removalStrength returns the strength of an attestation that a machine is out of service for good. It is as strong as
// a provider's report that the machine is gone. It must name the machine, so that nobody gives it by mistake. It does
// not count while the host's fence devices are not known, because none could contradict it.
func (in *input) removalStrength(a evidence.Attestation) (strength evidence.Strength, missing string) {
	reading := slices.IndexFunc(in.Power, func(p evidence.Power) bool { return p.BeingRead })
	switch {
	case !strings.EqualFold(a.MachineRemoved, in.Host.SystemUUID):
		return evidence.StrengthNone, "it says that machine " + a.MachineRemoved + " is removed, and the incident is of machine " + in.Host.SystemUUID
	case in.NoMethodReason != "":
		return evidence.StrengthNone, "the fence devices of the host are not known: " + in.NoMethodReason
	case reading >= 0:
		return evidence.StrengthNone, in.Power[reading].Method + " is being read, and may read On"
	}
	return evidence.StrengthGone, ""
}

// checkReplacement looks for an attestation that the incident's boot has ended while the Node names another machine. It
// only decides whether the incident may end. It proves nothing for a release: the pods of the Node belong to the
// kubelet of the other machine.
func (in *input) checkReplacement() {
	if !in.Journal.Open() || !in.OtherMachine() {
		return
	}
	for _, a := range in.Attestations {
		strength, missing := in.attestationStrength(a)
		if missing == "" {
			missing = in.missingForAttestation(a, strength)
		}
		if missing == "" && in.policy.Any(func(s Settings) bool { return s.MinimumProof > strength }) {
			missing = "it would end the incident for all apps, and one has a higher minimumProof"
		}
		if missing == "" {
			missing = in.missingForReplacement(a)
		}
		if missing == "" {
			in.replacedBy = "attestation " + a.Name
			return
		}
		in.missingForProof = "attestation " + a.Name + ": " + missing
	}
}

// missingForReplacement says why an attestation does not count while the Node names another machine. If the first
// machine lived and reached the API, its kubelet would write its own system UUID into the Node with its next status,
// ten seconds later by default. So the Node must stay unchanged for as long as a lease lasts, and the attestation must
// be created after the change.
func (in *input) missingForReplacement(a evidence.Attestation) string {
	to, spoke := in.AgentHeardSince(a.FirstSeen)
	settled := max(Policy{}.leaseDuration(in.Lease), in.policy.ConfirmAfter)
	switch {
	case !in.Listed:
		return "the pods of the host cannot be listed"
	case a.FirstSeen < in.Node.MachineSince:
		return "it was there before the Node named machine " + in.Node.SystemUUID + ": create another"
	case spoke:
		return "the agent of the first machine has answered " + to + " since"
	case in.At.Sub(in.Node.MachineSince) < settled:
		return "it counts when the Node has named machine " + in.Node.SystemUUID + " for " + formatDuration(settled)
	}
	return in.whyNotOff(a.FirstSeen)
}
