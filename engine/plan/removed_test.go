// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// removed is a host whose device does not answer, with apps that ask for a device's proof, and a human who states that
// the machine is out of service for good.
func removed() situation {
	s := attested()
	s.policy.MinimumProof = evidence.StrengthPowerOff
	s.seen.Attestations[0].MachineRemoved = "M1"
	return s
}

// replaced is that host after another machine has taken its Node's name.
func replaced() situation {
	s := removed()
	n := &s.seen.Node
	n.SystemUUID, n.BootID, n.MachineSince, n.Ready, n.FencedTaint = "m2", "b2", ago(time.Minute), evidence.ReadyTrue, false
	s.seen.Lease.Age, s.seen.Lease.NotBefore = time.Second, ago(2*time.Second)
	return s
}

// refuted reports whether any human's statement was refuted in the incident.
func refuted(j evidence.Journal) bool {
	return slices.ContainsFunc([]string{evidence.MethodAttestation, evidence.MethodConfirmedOff, evidence.MethodMachineRemoved}, func(m string) bool { return slices.Contains(j.Distrusted, m) })
}

// attestationAllowed reports whether the apps accept the statement. They always accept one that the machine is removed,
// if it names that machine.
func attestationAllowed(s situation, a evidence.Attestation) bool {
	if a.MachineRemoved != "" {
		read := !slices.ContainsFunc(s.seen.Power, func(p evidence.Power) bool { return p.BeingRead })
		return strings.EqualFold(a.MachineRemoved, "m1") && s.seen.NoMethodReason == "" && read
	}
	return a.ConfirmsOff == "" && s.policy.MinimumProof == evidence.StrengthAttested || confirmsOff(s, a)
}

// endedByHuman reports whether a human's statement ends a boot although the Node names another machine. The statement
// is for that boot and machine, and was given after the change. The Node has stayed so for the duration of a lease.
// Since the statement, neither the agent of that boot nor a device of that machine has contradicted it.
func endedByHuman(s situation) bool {
	return slices.ContainsFunc(s.seen.Attestations, func(a evidence.Attestation) bool {
		on := slices.ContainsFunc(s.seen.Power, func(p evidence.Power) bool {
			now := p.State == evidence.PowerOn && p.Identity == evidence.IdentityMatches
			return (now || p.HasOn && p.LastOn >= a.FirstSeen) && !slices.Contains(s.seen.Journal.Distrusted, p.Method)
		})
		_, spoke := s.seen.AgentHeardSince(a.FirstSeen)
		return attestationAllowed(s, a) && a.BootID == "b1" && a.Valid && a.At >= s.seen.Node.At && a.FirstSeen >= s.seen.Node.MachineSince && s.seen.Node.MachineSince <= ago(40*time.Second) &&
			!on && !spoke && s.seen.Listed && !refuted(s.seen.Journal)
	})
}

// TestOtherMachineKeepsIncidentOpen checks an incident whose Node another machine has taken over. While a writer of the
// first machine is not released, and no human has made a statement, the incident does not end, no pod is released, and
// no command is given up.
func TestOtherMachineKeepsIncidentOpen(t *testing.T) {
	checkProperty(t, func(t *rapid.T, s situation) {
		_, p := s.decide()
		n, j := s.seen.Node, s.seen.Journal
		other := n.Read && !n.Missing && n.SystemUUID == "m2" && j.Open()
		if !other || endedByHuman(s) || j.ProofRecorded && s.seen.Listed && len(s.seen.Unreleased()) == 0 {
			return
		}
		if hasAction(p, plan.Close, plan.DisarmHold, plan.Untaint, plan.DeletePod, plan.SwitchOff, plan.Taint, plan.TaintOutOfService, plan.SwitchOn) {
			t.Fatalf("acted although another machine has the Node's name: %v", p.Actions)
		}
	})
}
