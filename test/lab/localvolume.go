// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// LocalClass is the StorageClass of volumes on a host's own disk.
const LocalClass = "local"

// CreateLocalVolume creates a directory on the host's disk, and a PersistentVolume for it that is reserved for a claim.
// The claim is left to a StatefulSet or an operator, and has to ask for [LocalClass]. It is idempotent.
func (h *Host) CreateLocalVolume(ctx context.Context, namespace, claim string) error {
	if wrong := validation.IsDNS1123Label(namespace); len(wrong) > 0 {
		return fmt.Errorf("namespace %q: %s", namespace, strings.Join(wrong, "; "))
	}
	if wrong := validation.IsDNS1123Subdomain(claim); len(wrong) > 0 {
		return fmt.Errorf("claim %q: %s", claim, strings.Join(wrong, "; "))
	}
	client, err := h.lab.Client()
	if err != nil {
		return err
	}
	binding := storagev1.VolumeBindingWaitForFirstConsumer
	class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: LocalClass}, Provisioner: "kubernetes.io/no-provisioner", VolumeBindingMode: &binding}
	if _, err := client.StorageV1().StorageClasses().Create(ctx, class, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("StorageClass %s: %w", LocalClass, err)
	}
	name := strings.Join([]string{h.Name(), namespace, claim}, ".")
	dir := path.Join("/var/lib/local-volumes", name)
	if err := os.MkdirAll(h.path("disk", dir), 0o755); err != nil {
		return err
	}
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeSpec{
		// The size is not enforced. It is large so that every claim fits.
		Capacity:    corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Ti")},
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: LocalClass,
		ClaimRef:               &corev1.ObjectReference{Namespace: namespace, Name: claim},
		PersistentVolumeSource: corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: dir}},
		NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{h.Name()}}},
		}}}},
	}}
	if _, err := client.CoreV1().PersistentVolumes().Create(ctx, volume, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("PersistentVolume %s: %w", name, err)
	}
	return nil
}
