// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Outcome is what becomes of a pod whose node dies.
type Outcome string

const (
	// OutcomeMoves means that the pod starts on another node, and nobody has to help.
	OutcomeMoves Outcome = "Moves"
	// OutcomeRestartsInPlace means that the pod starts again on the same node once that has booted, usually because it
	// can run on no other. If the node hangs, Holdfast powers it off and on.
	OutcomeRestartsInPlace Outcome = "RestartsInPlace"
	// OutcomeStaysHeld means that the pod stays down until a person acts, or until the node comes back by itself.
	OutcomeStaysHeld Outcome = "StaysHeld"
)

// Forecast says what would become of a pod if its node died now. In ifHostDies, the node loses its power or hangs while
// its fence devices still answer, and the forecast gives the worse of the two results. In ifHostGoesDark, the node dies
// together with its BMC or hypervisor.
type Forecast struct {
	// Outcome is Moves (to another node), RestartsInPlace (after the node has booted) or StaysHeld (until a person acts
	// or the node is back).
	Outcome Outcome `json:"outcome"`
	// OnlyIfHung is true if the outcome is StaysHeld only for a node that hangs, and is better for one that loses its power.
	OnlyIfHung bool `json:"onlyIfHung,omitempty"`
	// MovesOnceGone is true if a pod that stays held moves once its cloud provider reports the machine as gone.
	MovesOnceGone bool `json:"movesOnceGone,omitempty"`
	// Host is the node that the forecast is about.
	Host string `json:"host"`
	// Reason names what decides the outcome, such as Fenced or NoFencingMethod.
	Reason string `json:"reason"`
	// Message explains the outcome.
	Message string `json:"message"`
	// WithinSeconds is the longest time that the settings allow until the pod serves again, without the boot of a node.
	// It is absent if that time has no bound, as for a pod that stays held.
	WithinSeconds int32 `json:"withinSeconds,omitempty"`
	// NoOtherHost says why the pod can run on no other node. It is absent if the pod can.
	NoOtherHost string `json:"noOtherHost,omitempty"`
	// LacksRoom is true if other nodes would suit the pod, but are full. The pods of the lost node share the room of
	// the others, in the order of their priority.
	LacksRoom bool `json:"lacksRoom,omitempty"`
	// Step names the one step that would make the pod move: AcceptSelfFenced, AcceptDetached, AddDetach, AddBlocklist,
	// AddWatchdog, AddOutlets, AddCloudDevice or UsePlatformHA. It is RemoveObstacle if a proof alone would not be
	// enough. Only ifHostGoesDark has it, with the outcome StaysHeld.
	Step string `json:"step,omitempty"`
	// Remedy says how to take that step.
	Remedy string `json:"remedy,omitempty"`
}
