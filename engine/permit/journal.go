// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the entries of the journal that make a later proof easier.

// Distrust allows a method to be recorded as untrusted. A device then loses its veto against another's reading of Off.
func (c Case) Distrust(method string) (Entry, error) {
	statements := []string{evidence.MethodAttestation, evidence.MethodSelfFence, evidence.MethodConfirmedOff, evidence.MethodProvider,
		evidence.MethodMachineRemoved}
	readOff := slices.ContainsFunc(c.Power, func(device evidence.Power) bool {
		return device.Method == method && (device.HasOff || device.State.OffOrGone())
	})
	settled := slices.ContainsFunc(c.Journal.Attempts, func(a evidence.Attempt) bool {
		return a.Method == method && a.State == evidence.AttemptSettled
	})
	return grant(Entry{method}, need(slices.Contains(statements, method) || readOff || settled, "the method has never read Off"))
}

// Settle allows an attempt to be recorded as one that has taken effect. A proof then counts it as an accepted command.
func (c Case) Settle(attempt string) (Entry, error) {
	commanded := slices.ContainsFunc(c.Journal.Attempts, func(a evidence.Attempt) bool {
		confirmsBan := func(ban evidence.Power) bool {
			return a.Blocklist && ban.Method == a.Method && ban.State == evidence.PowerOff
		}
		return a.ID == attempt && (a.State == evidence.AttemptAccepted || slices.ContainsFunc(c.Power, confirmsBan))
	})
	return grant(Entry{attempt}, need(commanded, "the attempt is neither an accepted command nor a confirmed ban"))
}
