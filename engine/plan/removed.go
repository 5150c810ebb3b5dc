// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// removalHint says how a human ends an incident whose machine will never answer again, with the values to write. If a
// human's statement exists already, it also says why that does not count.
func (m *planner) removalHint() string {
	words, h := "", m.seen.Host
	switch on := m.deviceReadingOn(); {
	case on != "" && m.seen.OtherMachine():
		words = fmt.Sprintf(". %s reads On for machine %s; if that device now belongs to the other machine, remove the host from the FencingProfile until the incident is over", on, h.SystemUUID)
	case on == "" && m.removalWouldCount():
		words = fmt.Sprintf(". If machine %s is out of service for good, create a HostAttestation with nodeName %s, bootID %s and machineRemoved %s", h.SystemUUID, h.Node, h.BootID, h.SystemUUID)
	}
	if strings.HasPrefix(m.found.MissingForProof, "attestation ") {
		words += "; " + m.found.MissingForProof
	}
	return words
}

// deviceReadingOn returns the method whose device says that the machine of the incident has power.
func (m *planner) deviceReadingOn() string {
	i := slices.IndexFunc(m.seen.Power, func(p evidence.Power) bool {
		return m.power(p.Method) == evidence.PowerOn && !p.Detaches && !m.seen.Journal.Distrusts(p.Method)
	})
	if i < 0 {
		return ""
	}
	return m.seen.Power[i].Method
}

// removalWouldCount reports whether a statement that the machine is removed would be accepted, as far as is known.
func (m *planner) removalWouldCount() bool {
	silent := m.found.Class == verdict.Silent || m.found.Class == verdict.Unknown && !m.found.ProofRefuted
	return silent && !m.seen.Journal.AttestationRefuted() && m.seen.NoMethodReason == "" && m.seen.Host.SystemUUID != "" && m.seen.Host.BootID != ""
}

// attestationHint says how a human replaces a missing reading: by confirming the Off command, or that the machine is
// gone.
func (m *planner) attestationHint() string {
	if words := m.confirmHint(); words != "" {
		return words
	}
	return m.removalHint()
}

// machineReplaced reports whether another machine has the Node's name, and the first one does not have to be awaited.
func (m *planner) machineReplaced() bool { return m.found.Rule() == "NewBoot" && m.seen.OtherMachine() }
