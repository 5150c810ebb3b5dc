// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import "time"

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
