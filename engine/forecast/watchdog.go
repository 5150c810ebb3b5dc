// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// The patient setting of spec.witness.watchdog, which outlasts a restart of the API server. TestGuideHasTheTimes in
// test/model/selffence compares it with docs/guides/without-device.md#choose-the-times.
const (
	PatientContactSeconds = 90
	PatientTimeoutSeconds = 30
)

// defaultResetWithin is what an agent announces with the default settings.
const defaultResetWithin = 200 * time.Second

// armWatchdog is the remedy of AddWatchdog if the GuardConfig has a watchdog already.
const armWatchdog = "the node's watchdog announces no reset: it is armed only while a persistent volume other than hostPath is mounted, " +
	"and the GuardConfig's condition WitnessesReady names any other cause. It also needs minimumProof: SelfFenced" + whereToAccept +
	"; see " + watchdogGuide

// In a forecast, with StaysHeld: The app accepts the proof by a watchdog, but its node's watchdog is not armed, or a volume of the pod
// needs no attachment.
//
// Remedy: Do what the message says. See docs/guides/without-device.md#hardware-watchdog.
const ReasonWatchdogGivesNoProof = "WatchdogGivesNoProof"

// whyNoResetFor says why a pod does not get the proof by a watchdog that its app counts on, and the remedy. It is empty otherwise.
func (h Host) whyNoResetFor(p Pod) string {
	switch {
	case h.Policy.Of(p.App).MinimumProof > evidence.StrengthSelfFenced, h.ResetWithin == 0 && (!h.WantsWatchdog || !h.mayHaveWatchdog()):
		return ""
	case (evidence.Writer{Volumes: p.Volumes}).StartsUnseen():
		return "a watchdog is no proof for a volume that needs no attachment: give the node a fence device that outlives it"
	case h.ResetWithin == 0:
		return "the node's watchdog announces no reset: correct what the GuardConfig's condition WitnessesReady names, such as a sleep.target that is not masked"
	default:
		return ""
	}
}

// armed returns the host after its agent has armed a watchdog.
func (h Host) armed() Host {
	h.ResetWithin, h.Unobservable = defaultResetWithin, false
	return h
}

// AwaitsArming reports whether a pod would stay on its dark host only because the host's watchdog is not armed. A host
// arms it when the first volume is mounted, so nothing can be foretold for such a pod before it has started.
func (h Host) AwaitsArming(p Pod) bool {
	return h.WantsWatchdog && h.mayHaveWatchdog() && h.After(Dark, p).Outcome != Moves && h.armed().After(Dark, p).Outcome == Moves
}
