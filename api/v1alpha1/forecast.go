// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Outcome is what becomes of a pod whose host dies.
type Outcome string

const (
	// OutcomeMoves means that the pod starts on another host without a person.
	OutcomeMoves Outcome = "Moves"
	// OutcomeRestartsInPlace means that the pod can run on no other host. It starts again when its host has booted, and
	// Holdfast switches a host that hangs off and on.
	OutcomeRestartsInPlace Outcome = "RestartsInPlace"
	// OutcomeStaysHeld means that the pod stays down until a person acts or the host comes back by itself.
	OutcomeStaysHeld Outcome = "StaysHeld"
)

// Forecast says what would become of a pod if its host died now. A host may lose its power or hang, and the worse of
// the two counts.
type Forecast struct {
	// Outcome is Moves, RestartsInPlace or StaysHeld.
	Outcome Outcome `json:"outcome"`
	Host    string  `json:"host"`
	// Reason is a word in CamelCase for what decides the outcome, for example NoFencingMethod.
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// WithinSeconds is the longest time until the pod serves again, by the settings. It does not include the boot of a
	// host. It is absent if the pod stays held.
	WithinSeconds int32 `json:"withinSeconds,omitempty"`
	// NoOtherHost says why the pod can run on no other host. It is absent if it can.
	NoOtherHost string `json:"noOtherHost,omitempty"`
}
