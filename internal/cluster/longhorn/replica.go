// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package longhorn

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// AddToScheme lets a client decode replicas into the small types of this file. A host has over a thousand of its own and others'.
func AddToScheme(scheme *runtime.Scheme) error {
	version, err := schema.ParseGroupVersion(APIVersion)
	scheme.AddKnownTypes(version, &Replica{}, &ReplicaList{})
	metav1.AddToGroupVersion(scheme, version)
	return err
}

// Replica has the fields of Longhorn's kind that matter here.
type Replica struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              ReplicaSpec `json:"spec"`
}

// ReplicaSpec says where a replica is, and whether it has all data.
type ReplicaSpec struct {
	VolumeName  string `json:"volumeName"`
	NodeID      string `json:"nodeID"`
	DataEngine  string `json:"dataEngine"`
	DesireState string `json:"desireState"`
	Active      bool   `json:"active"`
	// HealthyAt is empty until the replica has all data. Longhorn clears both times when it begins to rebuild it.
	HealthyAt string `json:"healthyAt"`
	FailedAt  string `json:"failedAt"`
	// LastFailedAt stays when Longhorn takes the replica into use again.
	LastFailedAt string `json:"lastFailedAt"`
}

// ReplicaList is a list of replicas.
type ReplicaList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Replica `json:"items"`
}

// DeepCopyObject implements runtime.Object.
func (r *Replica) DeepCopyObject() runtime.Object {
	return &Replica{TypeMeta: r.TypeMeta, ObjectMeta: *r.ObjectMeta.DeepCopy(), Spec: r.Spec}
}

// DeepCopyObject implements runtime.Object.
func (l *ReplicaList) DeepCopyObject() runtime.Object {
	out := &ReplicaList{TypeMeta: l.TypeMeta, ListMeta: *l.ListMeta.DeepCopy()}
	for i := range l.Items {
		out.Items = append(out.Items, *l.Items[i].DeepCopyObject().(*Replica))
	}
	return out
}
