// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// VolumeSnapshot returns an empty VolumeSnapshot of that name. Its kind is not part of Kubernetes, and a cluster may not
// have it. It is never watched: the client reads unstructured objects from the API server.
func VolumeSnapshot(namespace, name string) *unstructured.Unstructured {
	s := &unstructured.Unstructured{}
	s.SetAPIVersion("snapshot.storage.k8s.io/v1")
	s.SetKind("VolumeSnapshot")
	s.SetNamespace(namespace)
	s.SetName(name)
	return s
}

// VolumeSnapshots returns an empty list of VolumeSnapshots.
func VolumeSnapshots() *unstructured.UnstructuredList {
	list := &unstructured.UnstructuredList{}
	list.SetAPIVersion("snapshot.storage.k8s.io/v1")
	list.SetKind("VolumeSnapshotList")
	return list
}

// SnapshotsUnsupported reports whether an error means that the cluster has no VolumeSnapshots.
func SnapshotsUnsupported(err error) bool {
	return meta.IsNoMatchError(err) || apierrors.IsMethodNotSupported(err)
}
