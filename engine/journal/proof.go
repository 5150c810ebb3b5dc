// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// coversHost stands for the whole host in what a proof covers.
const coversHost = "Host"

// RecordProof writes the proof of a verdict. identity returns the identity of the machine that a method's device had to
// report, or the host's own for a method without a device. Nothing is written if a device of the proof has no reading.
func (j *Journal) RecordProof(grant permit.Recording, found verdict.Proof, readings []evidence.Power, identity func(method string) string, now Moment) error {
	if !grant.Covers(j.incident.Spec.BootID, found.Kind) || found.Strength > found.Kind.Strength() {
		return errors.New("the permit is not for this proof")
	}
	proof, complete := j.storedProof(found, readings, identity, now)
	if !complete {
		return errors.New("a part of the proof has no reading")
	}
	j.status.Proof = &proof
	return nil
}

func (j *Journal) storedProof(found verdict.Proof, readings []evidence.Power, identity func(method string) string, now Moment) (_ v1alpha1.Proof, complete bool) {
	proof := v1alpha1.Proof{Strength: strengths.stored(found.Strength), Method: found.Methods(), Blocklist: found.Kind.ByBan(),
		Covers: []string{}, BootID: j.incident.Spec.BootID, EstablishedAt: *now.stamp()}
	for _, part := range found.Parts {
		covers, known := coverage(part, readings)
		if !known {
			return proof, false
		}
		proof.Parts = append(proof.Parts, v1alpha1.ProofPart{
			Method: part.Method, Strength: strengths.stored(part.Strength), Covers: covers, AttemptID: part.Attempt, Identity: identity(part.Method),
		})
		for _, c := range covers {
			if !slices.Contains(proof.Covers, c) {
				proof.Covers = append(proof.Covers, c)
			}
		}
	}
	if len(proof.Parts) == 0 {
		return proof, false
	}
	proof.Identity = proof.Parts[0].Identity
	proof.AttemptID = proof.Parts[0].AttemptID
	return proof, true
}

// coverage returns what one part of a proof cuts off.
func coverage(part verdict.Part, readings []evidence.Power) (covers []string, known bool) {
	switch reading := find(readings, func(p *evidence.Power) bool { return p.Method == part.Method }); {
	case evidence.ProofKindOf(part.Strength, part.Method, false).IsStatement():
		return []string{coversHost}, true
	case reading == nil:
		return nil, false
	case part.Strength == evidence.StrengthGone || reading.CoversHost:
		return []string{coversHost}, true
	default:
		return append([]string{}, reading.CoversDrivers...), true // a ban covers no driver once all pods have ended
	}
}

func (j *Journal) addProof(to *evidence.Journal, now evidence.Instant) {
	proof := j.status.Proof
	if proof == nil {
		return
	}
	to.ProofRecorded, to.Proof, to.OnlyVolumesCut = true, report.ProofKind(proof), !slices.Contains(proof.Covers, coversHost)
	to.ProvenSince = j.memory.Proofs.Since(memory.Entry{Method: proof.Method, Second: proof.EstablishedAt.Unix()}, now)
}
