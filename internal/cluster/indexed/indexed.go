// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package indexed has the names of the indexes of the manager's cache. With them, a reconcile of one host or app reads only
// the objects that concern it. The package indexers computes their values.
package indexed

// The names of the indexes.
const (
	// PodNode finds pods by spec.nodeName, also at the API server.
	PodNode = "spec.nodeName"
	// PodGated finds pods with Holdfast's scheduling gate, under "true".
	PodGated = "gated"
	// PodConstrained finds replaceable pods to which Holdfast may have added constraints, under "true".
	PodConstrained = "constrained"
	// PodPin finds pods by the leader that has pinned their endpoints.
	PodPin = "pin"
	// PodIP finds pods by each of their addresses.
	PodIP = "status.podIP"
	// PodClaim finds pods by each claim that they use, as "namespace/claim".
	PodClaim = "claim"
	// PodOwner finds pods by the UID of their controller.
	PodOwner = "owner"
	// PodApp finds pods by the app in their label.
	PodApp = "app"
	// AppHost finds GuardedStatefulApps by the hosts of the members in their status.
	AppHost = "host"
	// AppWorkload finds GuardedStatefulApps by the kind and the name of their workload.
	AppWorkload = "workload"
	// ReplicaSetOwner finds ReplicaSets by the UID of their controller.
	ReplicaSetOwner = "owner"
	// ClaimVolume finds claims by the PersistentVolume that they are bound to.
	ClaimVolume = "spec.volumeName"
	// ClaimStem finds claims by [admission.Stem].
	ClaimStem = "stem"
	// VolumeStorage finds PersistentVolumes by their storage: CSI driver and volume handle.
	VolumeStorage = "storage"
	// VolumeClaim finds PersistentVolumes by the claim in their claimRef, as "namespace/claim".
	VolumeClaim = "spec.claimRef"
	// VolumeDriver finds PersistentVolumes with the label of a guarded volume, by their CSI driver.
	VolumeDriver = "driver"
	// VolumeHost finds PersistentVolumes that were ever claimed by the values in their node affinity.
	VolumeHost = "host"
	// AttachmentNode and AttachmentVolume find VolumeAttachments by their Node, and by their PersistentVolume.
	AttachmentNode   = "spec.nodeName"
	AttachmentVolume = "spec.source.persistentVolumeName"
)
