// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	csitranslation "k8s.io/csi-translation-lib"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// This file says what a PersistentVolume is to Kubernetes' CSI machinery. Nothing else may ask spec.csi for that, because a
// volume of an in-tree kind, such as awsElasticBlockStore, has none. Kubernetes translates it in memory.

// VolumeID is the name under which a volume is attached and mounted. It is the zero value if no CSI driver serves the volume.
type VolumeID struct {
	Driver, Handle string
	// migrated is true if it is our own translation. That of the cluster may differ, as after a change of the volume's zone label.
	migrated bool
}

// IDOf returns the driver and the handle of a volume.
func IDOf(pv *corev1.PersistentVolume) VolumeID {
	if csi := pv.Spec.CSI; csi != nil {
		return VolumeID{Driver: csi.Driver, Handle: csi.VolumeHandle}
	}
	translator := csitranslation.New()
	if !translator.IsPVMigratable(pv) {
		return VolumeID{}
	}
	twin, err := translator.TranslateInTreePVToCSI(logr.Discard(), pv)
	if err != nil {
		return VolumeID{}
	}
	return VolumeID{Driver: twin.Spec.CSI.Driver, Handle: twin.Spec.CSI.VolumeHandle, migrated: true}
}

// trustedHandle returns "" for a translated handle that does not reproduce the name of the attachment, which may be nil. A wrong
// handle would read as an unmounted volume.
func (id VolumeID) trustedHandle(a *storagev1.VolumeAttachment) string {
	if !id.migrated {
		return id.Handle
	}
	if a != nil && a.Name == fmt.Sprintf("csi-%x", sha256.Sum256([]byte(id.Handle+id.Driver+a.Spec.NodeName))) {
		return id.Handle
	}
	return ""
}

// MayBeMounted reports whether a Node has a volume among those in use. A kubelet lists a volume before it mounts it. Without a
// handle, any volume of the same driver may be this one.
func MayBeMounted(n *corev1.Node, driver, handle string) bool {
	name := "kubernetes.io/csi/" + driver + "^" + handle
	return slices.ContainsFunc(n.Status.VolumesInUse, func(used corev1.UniqueVolumeName) bool {
		return string(used) == name || (handle == "" && strings.HasPrefix(string(used), name))
	})
}

// StillMounted returns the pod's PersistentVolumes for one host that its Node may use, judged without their attachments.
func StillMounted(ctx context.Context, c client.Reader, p *corev1.Pod, n *corev1.Node) (names []string) {
	for _, claim := range podfacts.ClaimsOf(p) {
		pv, err := VolumeOf(ctx, c, p.Namespace, claim)
		if err != nil || !forOneHost(pv) {
			continue
		}
		if id := IDOf(pv); MayBeMounted(n, id.Driver, id.trustedHandle(nil)) {
			names = append(names, pv.Name)
		}
	}
	return names
}

// VolumeKey returns the same key for PersistentVolumes with the same storage.
func VolumeKey(pv *corev1.PersistentVolume) string {
	if id := IDOf(pv); id.Driver != "" {
		return id.Driver + "/" + id.Handle
	}
	return "volume " + pv.Name
}
