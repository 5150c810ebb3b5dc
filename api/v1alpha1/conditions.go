// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Conditions of a GuardedStatefulApp. The first group is True when all is well. The second is True when something is
// wrong. All are set from the start, and are Unknown until their state is known.
const (
	ConditionAccepted           = "Accepted"
	ConditionProtected          = "Protected"
	ConditionApplicationHealthy = "ApplicationHealthy"
	ConditionFencingReady       = "FencingReady"
	ConditionPostureClean       = "PostureClean"
	ConditionObservable         = "Observable"
	ConditionReady              = "Ready"

	ConditionHeld             = "Held"
	ConditionReconciling      = "Reconciling"
	ConditionStalled          = "Stalled"
	ConditionConflicted       = "Conflicted"
	ConditionApprovalRequired = "ApprovalRequired"
	ConditionBudgetExhausted  = "BudgetExhausted"
)

// Conditions of a HostIncident; it has ConditionStalled as well.
const (
	ConditionProofEstablished = "ProofEstablished"
	ConditionReleased         = "Released"
	ConditionRecovered        = "Recovered"
	ConditionReturnCleared    = "ReturnCleared"

	ConditionBlocked      = "Blocked"
	ConditionProofRefuted = "ProofRefuted"
)

// ConditionShutdownsAnnounced of a FencingProfile says whether its hosts would announce a shutdown. It does not count
// for Ready.
const ConditionShutdownsAnnounced = "ShutdownsAnnounced"

// ConditionPoliciesEffective of the GuardConfig says whether the admission policies refused all forbidden requests in a
// test.
const ConditionPoliciesEffective = "PoliciesEffective"

// ConditionWitnessesReady of the GuardConfig: an agent runs on every host, as the GuardConfig asks.
const ConditionWitnessesReady = "WitnessesReady"

// ConditionLetIn of a pod says whether Holdfast has admitted it through the scheduling gate. While it is False, its
// message says what the pod waits for. The name is kept for compatibility.
const ConditionLetIn = "guard.holdfast.dev/LetIn"

// Reasons, one list for every kind. A reason that depends on the verdict is the verdict's own name.
const (
	ReasonPending            = "Pending"
	ReasonAccepted           = "Accepted"
	ReasonWorkloadMissing    = "WorkloadMissing"
	ReasonWorkloadTaken      = "WorkloadTaken"
	ReasonNoVolumes          = "NoVolumes"
	ReasonPreflightFailed    = "PreflightFailed"
	ReasonPoliciesEffective  = "PoliciesEffective"
	ReasonPoliciesMissing    = "PoliciesMissing"
	ReasonPoliciesNotProven  = "PoliciesNotProven"
	ReasonCanaryRefused      = "CanaryRefused"
	ReasonPodsUnlabelled     = "PodsUnlabelled"
	ReasonPartiallyProtected = "PartiallyProtected"
	ReasonProbesPass         = "ProbesPass"
	ReasonProbesFail         = "ProbesFail"
	ReasonNotProbed          = "NotProbed"
	ReasonHostsReady         = "HostsReady"
	ReasonHostsUnready       = "HostsUnready"
	ReasonNeighbour          = "PreventedByNeighbour"
	ReasonModeObserve        = "ModeObserve"
	ReasonNoProfile          = "NoProfile"
	ReasonProfileConflicted  = "ProfileConflicted"
	ReasonSourcesHeard       = "SourcesHeard"
	ReasonPortsUnheard       = "PortsUnheard"
	ReasonProbesUnheard      = "ProbesUnheard"
	ReasonTooFewHosts        = "TooFewHosts"
	ReasonAgentsAnnounce     = "AgentsAnnounce"
	ReasonAgentsMissing      = "AgentsMissing"
	ReasonLogindMissing      = "LogindMissing"
	ReasonNoFindings         = "NoFindings"
	ReasonFindings           = "Findings"
	ReasonNothingHeld        = "NothingHeld"
	ReasonAllWell            = "AllWell"
	ReasonNotAllWell         = "NotAllWell"
	ReasonAwaitingApproval   = "AwaitingApproval"
	ReasonNoneNeeded         = "NoneNeeded"
	ReasonWithinBudget       = "WithinBudget"
	ReasonBudgetSpent        = "BudgetSpent"
	ReasonBudgetUnknown      = "BudgetUnknown"

	// Reasons of findings.
	ReasonReadinessProbeMissing   = "ReadinessProbeMissing"
	ReasonReplicasNotSpread       = "ReplicasNotSpread"
	ReasonReplicasOnOneHost       = "ReplicasOnOneHost"
	ReasonReplicasInOneZone       = "ReplicasInOneZone"
	ReasonReplicasShareClaim      = "ReplicasShareClaim"
	ReasonRolloutWaits            = "RolloutWaits"
	ReasonClaimShared             = "ClaimShared"
	ReasonClaimNotExcluded        = "ClaimNotExcluded"
	ReasonDisruptionBudgetMissing = "DisruptionBudgetMissing"
	ReasonEvictionForbidden       = "EvictionForbidden"
	ReasonProbeIntercepted        = "ProbeIntercepted"
	ReasonProbeLogged             = "ProbeLogged"
	ReasonProbeOnlyConnects       = "ProbeOnlyConnects"
	ReasonVolumeOnOneHost         = "VolumeOnOneHost"
	ReasonVolumeNotAttached       = "VolumeNotAttached"
	ReasonPodWaits                = "PodWaits"
	ReasonRecoveryTooSlow         = "RecoveryTooSlow"
	ReasonMigrateUnsupported      = "MigrateUnsupported"
	ReasonGracePeriodUsedUp       = "GracePeriodUsedUp"
	ReasonPreStopMissing          = "PreStopMissing"
	ReasonPodCannotEnd            = "PodCannotEnd"
	ReasonStoragePodsEvicted      = "StoragePodsEvicted"
	ReasonStorageDaemonsKeptAway  = "StorageDaemonsKeptAway"
	ReasonStorageTooOld           = "StorageTooOld"
	ReasonDriverBanStays          = "DriverBanStays"
	ReasonRightNotBound           = "RightNotBound"
	ReasonAlertsOnOnePod          = "AlertsOnOnePod"
	ReasonFenceErasesVolumes      = "FenceErasesVolumes"
	ReasonOwnerWaitsForRelease    = "OwnerWaitsForRelease"
	ReasonStoragePodsPinned       = "StoragePodsPinned"
	ReasonStorageFailoverRefused  = "StorageFailoverRefused"
	ReasonSnapshotClassMissing    = "SnapshotClassMissing"
	ReasonWebhookOnOneHost        = "WebhookOnOneHost"

	// ReasonDeviceWarning is that of a fence device that is ready and whose driver warns, and that of the apps' finding.
	ReasonDeviceWarning = "DeviceWarning"

	ReasonWaiting = "Waiting"
	// ReasonLetIn says that the pod was admitted. The name is kept for compatibility.
	ReasonLetIn = "LetIn"

	ReasonVerifiedOff      = "VerifiedOff"
	ReasonVolumesDetached  = "VolumesDetached"
	ReasonVerifiedGone     = "VerifiedGone"
	ReasonAttested         = "AttestedDead"
	ReasonSelfFenced       = "SelfFenced"
	ReasonNotEstablished   = "NotEstablished"
	ReasonPodsReleased     = "PodsReleased"
	ReasonNotReleased      = "NotReleased"
	ReasonApplicationsUp   = "ApplicationsUp"
	ReasonNotRecovered     = "NotRecovered"
	ReasonNewBoot          = "NewBoot"
	ReasonNotReturned      = "NotReturned"
	ReasonNotBlocked       = "NotBlocked"
	ReasonStepOverdue      = "StepOverdue"
	ReasonWithinBounds     = "WithinBounds"
	ReasonIdentityMismatch = "IdentityMismatch"
	ReasonLifeAfterOff     = "LifeAfterOff"
	ReasonNotRefuted       = "NotRefuted"

	ReasonNoMethod           = "NoFencingMethod"
	ReasonDeviceContradicted = "DeviceContradicted"
	ReasonOtherMachine       = "OtherMachine"
	ReasonNotObservable      = "NotObservable"
	ReasonForeignFinalizer   = "ForeignFinalizer"
	ReasonActionHold         = "ActionHold"
	ReasonSameBoot           = "SameBoot"
	ReasonUnsettledAttempt   = "UnsettledAttempt"
	ReasonBlind              = "Blind"
	ReasonLossNotConfirmed   = "LossNotConfirmed"
	ReasonModeNotEnforce     = "ModeNotEnforce"
	ReasonEtcdQuorum         = "EtcdQuorum"
	ReasonStillAttached      = "StillAttached"
	ReasonNoSuccessor        = "NoSuccessor"
	ReasonHostNeedsRepair    = "HostNeedsRepair"
	ReasonHostStaysOff       = "HostStaysOff"
	ReasonCleanUpFails       = "CleanUpFails"
	ReasonBanNotLifted       = "BanNotLifted"
	ReasonWriteRefused       = "WriteRefused"

	ReasonOverlap          = "OverlappingProfiles"
	ReasonSecretMissing    = "SecretMissing"
	ReasonSecretMalformed  = "SecretMalformed"
	ReasonDeviceUnreadable = "DeviceUnreadable"
	ReasonDeviceDenied     = "DeviceDenied"
	ReasonHostUnlisted     = "HostUnlisted"
	ReasonIdentityShared   = "IdentityShared"
	ReasonAddressShared    = "AddressShared"
	ReasonNodeMissing      = "NodeMissing"
	ReasonDeviceReady      = "DeviceReady"
	ReasonPartlyOn         = "PartlyOn"
	ReasonDeviceReadsOff   = "DeviceReadsOff"
	ReasonDeviceRefuted    = "DeviceRefuted"
	ReasonDeviceSlow       = "DeviceSlow"
	ReasonMachineUnknown   = "MachineUnknown"
	ReasonCannotSwitchOff  = "CannotSwitchOff"

	// Reasons for the readiness of a method that detaches volumes.
	ReasonDetachReady        = "DetachReady"
	ReasonProofNotAccepted   = "ProofNotAccepted"
	ReasonDriverMissing      = "DriverMissing"
	ReasonDriverNotAttaching = "DriverNotAttaching"
	ReasonVolumeNotCovered   = "VolumeNotCovered"

	ReasonTimedOut       = "TimedOut"
	ReasonNothingGuarded = "NothingGuarded"

	ReasonWitnessesReady    = "AgentsReady"
	ReasonWitnessesUnready  = "AgentsUnready"
	ReasonWitnessesFailing  = "AgentsFailing"
	ReasonWitnessesDisabled = "Disabled"
	ReasonRollingOut        = "RollingOut"
	ReasonNamespaceMissing  = "NamespaceMissing"
)
