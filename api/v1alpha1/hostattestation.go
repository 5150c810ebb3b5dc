// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// HostAttestationSpec says which node is dead, and how you know. It is immutable.
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec of a HostAttestation is immutable: create another one"
type HostAttestationSpec struct {
	// NodeName is the name of the Node whose machine is dead.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	NodeName string `json:"nodeName"`
	// BootID identifies the boot that has ended. Copy it from spec.bootID of the HostIncident. The attestation says
	// nothing about other boots of the node.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	BootID string `json:"bootID"`
	// Reason says how you know, for the audit log: who saw what, and what keeps the machine from starting again.
	// +kubebuilder:validation:MinLength=20
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason"`
	// ConfirmsOff names an Off command that a fence device accepted but can no longer confirm, as "incident/attempt".
	// The message of the incident's condition Blocked has the value. Set it only if you have seen the machine off after
	// that command. The attestation then counts like the device's own reading of Off, regardless of minimumProof.
	// +kubebuilder:validation:MaxLength=128
	ConfirmsOff string `json:"confirmsOff,omitempty"`
	// MachineRemoved is the system UUID of a machine that will never run again, because it is scrapped or stolen, or
	// has a new mainboard. Copy it from spec.systemUUID of the HostIncident. The attestation then counts regardless of
	// minimumProof, unless a fence device reads On.
	// +kubebuilder:validation:MaxLength=64
	MachineRemoved string `json:"machineRemoved,omitempty"`
	// ReturnedAs is the name of the Node as which the same machine has registered after a reboot. Set it only if you know that
	// this Node is no clone. Holdfast then releases the pods of the old boot, and leaves the machine on. With this field,
	// confirmsOff and machineRemoved have no effect.
	// +kubebuilder:validation:MaxLength=253
	ReturnedAs string `json:"returnedAs,omitempty"`
	// Override makes the attestation count for one incident regardless of minimumProof. You need the verb override on
	// guardedstatefulapps in all namespaces.
	Override *AttestationOverride `json:"override,omitempty"`
	// ExpiresInSeconds is how long the attestation is valid after its creation. After that time it has no effect, even
	// if some of the node's pods are not released yet.
	// +kubebuilder:default=3600
	// +kubebuilder:validation:Minimum=60
	// +kubebuilder:validation:Maximum=86400
	ExpiresInSeconds int32 `json:"expiresInSeconds,omitempty"`
}

// AttestationOverride says for which incident minimumProof is set aside, and by whom.
type AttestationOverride struct {
	// Incident is the name of the open HostIncident.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Incident string `json:"incident"`
	// User is your user name, as kubectl auth whoami prints it. The API server refuses any other name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	User string `json:"user"`
}

// HostAttestation is a person's manual confirmation that a node is dead, so that its pods may start elsewhere. It is
// the last resort when no fence device can prove the loss. If the node still runs, two pods may write to one volume.
// Without override, confirmsOff or machineRemoved, it counts only where minimumProof is Attested or Detached.
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName=ha,categories=holdfast
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.spec.nodeName`
// +kubebuilder:printcolumn:name="Boot",type=string,JSONPath=`.spec.bootID`
// +kubebuilder:printcolumn:name="Expires-In",type=integer,JSONPath=`.spec.expiresInSeconds`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.spec.reason`,priority=1
type HostAttestation struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec says which node is dead, and how you know. It is immutable.
	Spec HostAttestationSpec `json:"spec"`
}

// HostAttestationList is a list of HostAttestation.
// +kubebuilder:object:root=true
type HostAttestationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HostAttestation `json:"items"`
}
