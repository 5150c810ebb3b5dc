// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// removalKind returns the kind of an attestation that a machine is out of service for good. It is as strong as
// a provider's report that the machine is gone. It must name the machine, so that nobody gives it by mistake. It does
// not count while the host's fence devices are not known, because none could contradict it.
func (in *input) removalKind(a evidence.Attestation) (kind evidence.ProofKind, missing string) {
	if !strings.EqualFold(a.MachineRemoved, in.Host.SystemUUID) {
		return evidence.ProofNone, "it says that machine " + a.MachineRemoved + " is removed, and the incident is of machine " + in.Host.SystemUUID
	}
	if why := in.whyDevicesUnknown(); why != "" {
		return evidence.ProofNone, why
	}
	return evidence.ProofMachineRemoved, ""
}

// whyDevicesUnknown says why a device of the host may read On without the observer knowing. It is empty if none may.
func (in *input) whyDevicesUnknown() string {
	if in.NoMethodReason != "" {
		return "the fence devices of the node are not known: " + in.NoMethodReason
	}
	if i := slices.IndexFunc(in.Power, func(p evidence.Power) bool { return p.BeingRead }); i >= 0 {
		return in.Power[i].Method + " is being read, and may read On"
	}
	if i := slices.IndexFunc(in.Power, func(p evidence.Power) bool { return p.NotAsked }); i >= 0 {
		return in.Power[i].Method + " may read On, and its Secret cannot be read"
	}
	return ""
}

// checkReplacement looks for a statement that the incident's boot has ended while the Node names another machine. It
// only decides whether the incident may end. It proves nothing for a release: the pods of the Node belong to the
// kubelet of the other machine.
func (in *input) checkReplacement() {
	if !in.Journal.Open() || !in.OtherMachine() {
		return
	}
	if in.replacedAtProvider() {
		in.replacedBy = "the rule of " + in.Host.Provider() + " that a name has one machine"
		return
	}
	for _, a := range in.Attestations {
		kind, missing := in.attestationKind(a)
		if missing == "" {
			missing = in.missingForAttestation(a, kind.Strength())
		}
		if missing == "" && !in.overrides(a) && in.policy.Any(func(s Settings) bool { return s.MinimumProof > kind.Strength() }) {
			missing = "it would end the incident for all apps, and one has a higher minimumProof"
		}
		if missing == "" {
			missing = in.missingForReplacement(a.Source(), a.FirstSeen)
		}
		if missing == "" {
			in.replacedBy = "attestation " + a.Name
			return
		}
		in.missing = lack{of: a.Source(), words: "attestation " + a.Name + ": " + missing}
	}
}

// missingForReplacement says why a statement does not count while the Node names another machine. If the first
// machine lived and reached the API, its kubelet would write its own system UUID into the Node with its next status,
// ten seconds later by default. So the Node must stay unchanged for as long as a lease lasts, and the statement must
// be made after the change.
func (in *input) missingForReplacement(by evidence.Source, stated evidence.Instant) string {
	known := in.ReportOf(by)
	to, spoke := in.AgentHeardSince(stated)
	settled := max(Policy{}.leaseDuration(in.Lease), in.policy.ConfirmAfter)
	switch {
	case !in.Listed:
		return "the pods of the node cannot be listed"
	case stated < in.Node.MachineSince:
		return "it was there before the Node named machine " + in.Node.SystemUUID + ": create another"
	case spoke:
		return "the agent of the first machine has answered " + to + " since"
	case known.OutlivedBy != "":
		return known.OutlivedBy + " showed life since"
	case in.At.Sub(in.Node.MachineSince) < settled:
		return "it counts when the Node has named machine " + in.Node.SystemUUID + " for " + formatDuration(settled)
	}
	return in.whyNotOff(stated, known)
}
