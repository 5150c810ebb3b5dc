// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

// Intent is what a plan would do if no check refused.
type Intent string

// The intents that can be refused.
const (
	IntentReschedule Intent = "Reschedule"
	IntentFence      Intent = "Fence"
	IntentRelease    Intent = "Release"
	IntentRecover    Intent = "Recover"
	IntentResolve    Intent = "Resolve"
	IntentReturn     Intent = "Return"
	IntentRetire     Intent = "Retire"
	IntentRepair     Intent = "Repair"
	IntentSwitchOn   Intent = "SwitchOn"
)

// CheckName is the name of a check in status and in stories. Checks of several intents may share one.
type CheckName string

// CheckProofBeforeRelease: A held pod could still be writing, so it is not replaced on another node.
//
// What ends it: There is a proof, or the incident ends.
//
// Implementation: This is the only refusal of Reschedule, and it always applies. Only planLost and finishOldBoot plan
// DeletePod, the action that would move a pod.
const CheckProofBeforeRelease CheckName = "ProofBeforeRelease"

// CheckNotAsked: The manager has not asked every source of evidence, for example because it could not list the Nodes. It
// then powers off, detaches, taints and releases nothing.
//
// What ends it: The manager takes its next complete look at the node.
const CheckNotAsked CheckName = "NotAsked"

// The comment on each of these checks explains its name. The names of the waits for a reboot are in reboot.go and erase.go.
const (
	CheckActionHold            CheckName = "ActionHold"
	CheckAfterRelease          CheckName = "AfterRelease"
	CheckApprovalManual        CheckName = "ApprovalManual"
	CheckAwaitingEffect        CheckName = "AwaitingEffect"
	CheckBannedByDriver        CheckName = "BannedByDriver"
	CheckBlind                 CheckName = "Blind"
	CheckBudget                CheckName = "Budget"
	CheckConfirmAfter          CheckName = "ConfirmAfter"
	CheckDetaching             CheckName = "Detaching"
	CheckDeviceNotOff          CheckName = "DeviceNotOff"
	CheckDeviceReturned        CheckName = "DeviceReturned"
	CheckEarlierReleases       CheckName = "EarlierReleases"
	CheckEtcdQuorum            CheckName = "EtcdQuorum"
	CheckFenceUnderway         CheckName = "FenceUnderway"
	CheckForeignFinalizer      CheckName = "ForeignFinalizer"
	CheckLeaseNotExpired       CheckName = "LeaseNotExpired"
	CheckLeaseNotLate          CheckName = "LeaseNotLate"
	CheckNotCoveredByReset     CheckName = "NotCoveredByReset"
	CheckNotCoveredByBan       CheckName = "NotCoveredByBan"
	CheckFilesOnNode           CheckName = "FilesOnNode"
	CheckMachineBeingDeleted   CheckName = "MachineBeingDeleted"
	CheckMaintenance           CheckName = "Maintenance"
	CheckModePaused            CheckName = "ModePaused"
	CheckModeShadow            CheckName = "ModeShadow"
	CheckNoContrast            CheckName = "NoContrast"
	CheckNoQuorum              CheckName = "NoQuorum"
	CheckNodeIdentity          CheckName = "NodeIdentity"
	CheckNotCleanedUp          CheckName = "NotCleanedUp"
	CheckNotHeard              CheckName = "NotHeard"
	CheckNotServingYet         CheckName = "NotServingYet"
	CheckNotSwitchedOff        CheckName = "NotSwitchedOff"
	CheckNotTainted            CheckName = "NotTainted"
	CheckNothingToRelease      CheckName = "NothingToRelease"
	CheckOffNotSettled         CheckName = "OffNotSettled"
	CheckOldPods               CheckName = "OldPods"
	CheckOneAtATime            CheckName = "OneAtATime"
	CheckOwnerRemoves          CheckName = "OwnerRemoves"
	CheckPodNotKept            CheckName = "PodNotKept"
	CheckProofNotAccepted      CheckName = "ProofNotAccepted"
	CheckRepairFirst           CheckName = "RepairFirst"
	CheckResettingConnections  CheckName = "ResettingConnections"
	CheckRestartedLately       CheckName = "RestartedLately"
	CheckRestorePoint          CheckName = "RestorePoint"
	CheckSameBoot              CheckName = "SameBoot"
	CheckStillAttached         CheckName = "StillAttached"
	CheckStillBanned           CheckName = "StillBanned"
	CheckStorageFailsElsewhere CheckName = "StorageFailsElsewhere"
	CheckSwitchedOnBefore      CheckName = "SwitchedOnBefore"
	CheckUnknown               CheckName = "Unknown"
	CheckUnsettledAttempt      CheckName = "UnsettledAttempt"
	CheckWitnessHears          CheckName = "WitnessHears"
)
