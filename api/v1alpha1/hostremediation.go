// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// HostRemediationSpec has no fields. The GuardedStatefulApps on the node say how Holdfast treats it.
type HostRemediationSpec struct{}

// HostRemediationStatus has the conditions that medik8s reads.
type HostRemediationStatus struct {
	// Conditions are Processing and Succeeded. Succeeded is Unknown while Holdfast is responsible for the node, and
	// True once the node's guarded pods are released. False tells medik8s to go on to its next remediator.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// HostRemediation is a request that a NodeHealthCheck of medik8s creates for an unhealthy Node. Its status says what
// Holdfast does about the node. The request never counts as evidence that the node is down.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=hrem,categories=holdfast
// +kubebuilder:printcolumn:name="Processing",type=string,JSONPath=`.status.conditions[?(@.type=="Processing")].status`
// +kubebuilder:printcolumn:name="Succeeded",type=string,JSONPath=`.status.conditions[?(@.type=="Succeeded")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Succeeded")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type HostRemediation struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec has no fields. The GuardedStatefulApps on the node say how Holdfast treats it.
	Spec HostRemediationSpec `json:"spec,omitempty,omitzero"`
	// Status is Holdfast's answer to medik8s.
	Status HostRemediationStatus `json:"status,omitempty,omitzero"`
}

// HostRemediationList is a list of HostRemediation.
// +kubebuilder:object:root=true
type HostRemediationList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HostRemediation `json:"items"`
}

// HostRemediationResource is the initial content of the HostRemediations that are created from a template.
type HostRemediationResource struct {
	// Spec has no fields.
	Spec HostRemediationSpec `json:"spec"`
}

// HostRemediationTemplateSpec has the structure that medik8s requires.
type HostRemediationTemplateSpec struct {
	// Template is the content of each HostRemediation. It is always {spec: {}}.
	Template HostRemediationResource `json:"template"`
}

// HostRemediationTemplate makes Holdfast the remediator of any medik8s NodeHealthCheck that refers to it.
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=hremt,categories=holdfast
type HostRemediationTemplate struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec has the structure that medik8s requires, and no settings.
	Spec HostRemediationTemplateSpec `json:"spec"`
}

// HostRemediationTemplateList is a list of HostRemediationTemplate.
// +kubebuilder:object:root=true
type HostRemediationTemplateList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HostRemediationTemplate `json:"items"`
}
