// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

// Reason says why a plan has an action. Package advice has the words.
type Reason uint8

// The reasons, by the actions that have them.
const (
	// ByVerdict is enough for most actions.
	ByVerdict Reason = iota

	// A fence and its step.
	NothingServes
	CutOffAndNothingAnswers
	PodCannotEnd
	LossStated

	// Steps of the incident, releases and the end.
	Orphaned
	ByProof
	OldBootEnded
	AllReleased
	AllServe
	NothingGuarded
	NextBootFails
	NodeRemoved
	EmptyNodeRemoved
	MachineGone

	// Taints, holds and evictions.
	BanStays
	NoVolumeLeft
	PodEnded
	OperatorWaits
	TaintNotTolerated
	TaintFollows

	// RefuseEviction and AllowEviction.
	NotHeldOrNotRunning
	AppHolds
	NodeHealthy
	PodServes
	NotRepairedInTime
	OwnerReplacesFailed
	OwnerReplacesUnfenced
	OwnerMayRemove

	// CloseAttempt.
	MachineReplaced
	BanConfirmed
	BootToBanIsOver
	NothingToDetach
	EffectRead
	NoEffect
	OnAgain
	Unanswered

	// LiftBan.
	LiftUnconfirmed
	AddressIsFree
	ReturnedAsTwin
	AddressTaken
	BannedBootEnded

	// StopConnectionReset.
	ResetsDisabled
	HostReturned
	IncidentEnds
	UserUnread
	AddressInUse
	ResetterStopped
	ResetWindowOver

	// RestartKubelet.
	RestartStartsRuntime
	KubeletConnectionHangs
	KubeletDead

	// StopServing.
	RoleTaken
	EvictionDue
	PinStays
)

// none is what a question returns that finds no reason. No question returns ByVerdict.
const none = ByVerdict
