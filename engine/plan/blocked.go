// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

// BlockReason says why only a human can continue an incident. It is the reason of the condition Blocked in status.
type BlockReason string

// The constants of the API explain these reasons, and docs/runbooks/blocked.md has the remedies.
const (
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
	return []BlockReason{BlockNoMethod, BlockDeviceContradicted, BlockNodeMissing, BlockNotObservable, BlockOtherMachine, BlockForeignFinalizer, BlockActionHold, BlockSameBoot,
		BlockUnsettledAttempt, BlockAwaitingApproval, BlockBudgetSpent, BlockBanMustStay, BlockNodeRenamed,
		BlockBlind, BlockLossNotConfirmed, BlockModeNotEnforce, BlockEtcdQuorum, BlockStillAttached, BlockNoSuccessor, BlockHostNeedsRepair, BlockHostStaysOff, BlockCleanUpFails,
		BlockBanNotLifted, BlockWriteRefused, BlockPermitRefused}
}

// block tells a human what to do. The zero value means that none is needed.
type block struct {
	reason BlockReason
	words  string
}

func (p Plan) block() block { return block{p.BlockedBy, p.Blocked} }

// and adds a sentence to a block, if there is one.
func (b block) and(sentence string) block {
	if b.reason != "" {
		b.words += ". " + sentence
	}
	return b
}
