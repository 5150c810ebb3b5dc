// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// IncidentCause names what has failed.
type IncidentCause string

// The causes of incidents.
const (
	// CauseUnknown means that the manager could not tell.
	CauseUnknown IncidentCause = "Unknown"
	// CauseKubeletDown means that the kubelet did not report, while the node ran on.
	CauseKubeletDown IncidentCause = "KubeletDown"
	// CauseRuntimeDown means that the container runtime was down.
	CauseRuntimeDown IncidentCause = "RuntimeDown"
	// CausePodCannotEnd means that a pod outlasted its grace period, or that its volume was not unmounted.
	CausePodCannotEnd IncidentCause = "PodCannotEnd"
	// CauseHung means that only the node's kernel answered.
	CauseHung IncidentCause = "Hung"
	// CauseSilent means that nothing answered, and that no fence device said whether the node had power.
	CauseSilent IncidentCause = "Silent"
	// CauseUnresponsive means that nothing answered although the node had power. It hung, or had lost all its networks.
	CauseUnresponsive IncidentCause = "Unresponsive"
	// CauseIsolated means that the node ran, and was cut off from the manager or the API server.
	CauseIsolated IncidentCause = "Isolated"
	// CauseReboot means that the node rebooted without an announcement.
	CauseReboot IncidentCause = "Reboot"
	// CausePowerLoss means that the node was off before Holdfast commanded anything.
	CausePowerLoss IncidentCause = "PowerLoss"
	// CauseMachineGone means that the machine no longer existed at its provider.
	CauseMachineGone IncidentCause = "MachineGone"
	// CauseShutdown means that the node announced its shutdown or reboot.
	CauseShutdown IncidentCause = "Shutdown"
	// CauseKubeletCrashes means that the kubelet probably crashed at each start.
	CauseKubeletCrashes IncidentCause = "KubeletCrashes"
	// CauseSleep means that the node was suspended, or hibernated.
	CauseSleep IncidentCause = "Sleep"
)

// IncidentOutcome says how an incident has ended.
type IncidentOutcome string

// The outcomes of incidents.
const (
	// OutcomeNodeReturned means that the node came back without a fence.
	OutcomeNodeReturned IncidentOutcome = "NodeReturned"
	// OutcomePodsLeft means that the guarded pods left the node without a fence.
	OutcomePodsLeft IncidentOutcome = "PodsLeft"
	// OutcomeFailedOver means that the node was proven lost, and that the applications have recovered.
	OutcomeFailedOver IncidentOutcome = "FailedOver"
	// OutcomeNotRecovered means that the node was proven lost, and that an application has not recovered yet.
	OutcomeNotRecovered IncidentOutcome = "NotRecovered"
)

// OutageState says whether an app serves.
type OutageState string

// The states of an app in an incident.
const (
	// OutageServing means that as many members are Ready and serve as before.
	OutageServing OutageState = "Serving"
	// OutageDown means that fewer do.
	OutageDown OutageState = "Down"
	// OutageUnknown means that the manager cannot tell.
	OutageUnknown OutageState = "Unknown"
)

// Outage is what an incident has meant for one app.
type Outage struct {
	// App names the GuardedStatefulApp, as "namespace/name".
	App string `json:"app"`
	// ServedBefore is how many of its members were Ready and served before the failure. It is absent if none did, or if that is
	// not known.
	ServedBefore int32 `json:"servedBefore,omitempty"`
	// EndedPods is true if its pods on the node had ended by themselves, until their replacements have recovered.
	EndedPods bool `json:"endedPods,omitempty"`
	// State is Serving, Down or Unknown.
	State OutageState `json:"state,omitempty"`
	// Since is when that state began. It is absent for an app that has served all the time.
	Since *metav1.MicroTime `json:"since,omitempty"`
	// DownMillis is for how long the app was down before the present state, counted from its last sign of life.
	DownMillis int64 `json:"downMillis,omitempty"`
	// UnknownMillis is for how long nobody could tell before the present state, as during a change of the leader.
	UnknownMillis int64 `json:"unknownMillis,omitempty"`
}
