// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import "slices"

// BlockReason says why only a human can continue an incident. It is the reason of the condition Blocked in status.
type BlockReason string

// The constants of the API explain these reasons, and docs/runbooks/blocked.md has their causes.
const (
	BlockProofRefuted       BlockReason = "ProofRefuted"
	BlockNoMethod           BlockReason = "NoFencingMethod"
	BlockDeviceContradicted BlockReason = "DeviceContradicted"
	BlockNodeMissing        BlockReason = "NodeMissing"
	BlockNotObservable      BlockReason = "NotObservable"
	BlockOtherMachine       BlockReason = "OtherMachine"
	BlockNodeRenamed        BlockReason = "NodeRenamed"
	BlockForeignFinalizer   BlockReason = "ForeignFinalizer"
	BlockActionHold         BlockReason = "ActionHold"
	BlockSameBoot           BlockReason = "SameBoot"
	BlockUnsettledAttempt   BlockReason = "UnsettledAttempt"
	BlockAwaitingApproval   BlockReason = "AwaitingApproval"
	BlockBudgetSpent        BlockReason = "BudgetSpent"
	BlockBanMustStay        BlockReason = "BanMustStay"
	BlockWritesAtStake      BlockReason = "WritesAtStake"
	BlockAsleep             BlockReason = "Asleep"

	// The following states may still end by themselves at first. They count as blocked when they have lasted too long.

	BlockBlind            BlockReason = "Blind"
	BlockLossNotConfirmed BlockReason = "LossNotConfirmed"
	BlockModeNotEnforce   BlockReason = "ModeNotEnforce"
	BlockEtcdQuorum       BlockReason = "EtcdQuorum"
	BlockStillAttached    BlockReason = "StillAttached"
	BlockNoSuccessor      BlockReason = "NoSuccessor"
	BlockHostNeedsRepair  BlockReason = "HostNeedsRepair"
	BlockHostStaysOff     BlockReason = "HostStaysOff"
	BlockCleanUpFails     BlockReason = "CleanUpFails"
	BlockBanNotLifted     BlockReason = "BanNotLifted"
	BlockWriteRefused     BlockReason = "WriteRefused"
	BlockPermitRefused    BlockReason = "PermitRefused"
)

// BlockReasons lists the reasons.
func BlockReasons() []BlockReason {
	return []BlockReason{BlockProofRefuted, BlockNoMethod, BlockDeviceContradicted, BlockNodeMissing, BlockNotObservable, BlockOtherMachine, BlockForeignFinalizer, BlockActionHold, BlockSameBoot,
		BlockUnsettledAttempt, BlockAwaitingApproval, BlockBudgetSpent, BlockBanMustStay, BlockWritesAtStake, BlockAsleep, BlockNodeRenamed,
		BlockBlind, BlockLossNotConfirmed, BlockModeNotEnforce, BlockEtcdQuorum, BlockStillAttached, BlockNoSuccessor, BlockHostNeedsRepair, BlockHostStaysOff, BlockCleanUpFails,
		BlockBanNotLifted, BlockWriteRefused, BlockPermitRefused}
}

// block tells a human what to do. Without a reason none is needed, and the remedies only end the state sooner.
type block struct {
	reason BlockReason
	// situation and namesRemedy are as in [Advice].
	situation   string
	namesRemedy bool
	remedies    remedies
	// passing is true if the state usually ends by itself.
	passing bool
}

func blocked(reason BlockReason, situation string, ways ...remedies) block {
	return block{reason: reason, situation: situation, remedies: slices.Concat(ways...)}
}

func (b block) mayPass() block {
	b.passing = true
	return b
}

// and adds a sentence to a block, if there is one.
func (b block) and(sentence string) block {
	if b.reason != "" {
		b.situation += ". " + sentence
	}
	return b
}
