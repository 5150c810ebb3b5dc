// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// DescribeAttachment returns an attachment as the engine sees it, without its app. If its PersistentVolume cannot be read or
// its handle is in doubt, it has no handle, and counts as one that several hosts may attach.
func DescribeAttachment(ctx context.Context, c client.Reader, a *storagev1.VolumeAttachment) evidence.Attachment {
	seen := evidence.Attachment{
		Name: a.Name, Volume: ptr.Deref(a.Spec.Source.PersistentVolumeName, ""), Driver: a.Spec.Attacher,
		Attached: a.Status.Attached, Ending: a.DeletionTimestamp != nil,
		DriverFinalizer: hasDriverFinalizer(a),
		Held:            a.Labels[v1alpha1.LabelHold] != "",
		Exclusive:       a.Labels[v1alpha1.LabelHold] != "" && a.Labels[v1alpha1.LabelExclusive] != "",
		Overridden:      strings.TrimSpace(a.Annotations[v1alpha1.AnnotationOverride]) != "",
		OwnFinalizer:    slices.Contains(a.Finalizers, v1alpha1.FinalizerDetach),
	}
	if a.Status.DetachError != nil {
		seen.DetachError = foreign.Text(a.Status.DetachError.Message)
	}
	var pv corev1.PersistentVolume
	if err := c.Get(ctx, client.ObjectKey{Name: seen.Volume}, &pv, client.UnsafeDisableDeepCopy); err != nil {
		return seen
	}
	seen.Claim = ClaimedBy(&pv)
	seen.Shared = !forOneHost(&pv)
	seen.Handle = IDOf(&pv).trustedHandle(a)
	if seen.Handle != "" {
		seen.WhyMany = cmp.Or(WhyDetachCutsNothing(&pv), whySharedMapping(a))
		seen.OneHost = forOneHost(&pv) && seen.WhyMany == ""
		seen.AttachedOnly = seen.OneHost && !forecast.StorageOf(seen.Driver).EnforcesNothing
	}
	return seen
}

// HeldVolumes returns those of the PersistentVolumes whose attachments are held. The reader must have [indexers.All].
func HeldVolumes(ctx context.Context, c client.Reader, persistentVolumes []string) (held []v1alpha1.HeldVolume, err error) {
	for _, name := range persistentVolumes {
		var attached storagev1.VolumeAttachmentList
		if err := c.List(ctx, &attached, client.MatchingFields{indexed.AttachmentVolume: name}, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("list the attachments of volume %s: %w", name, err)
		}
		for i := range attached.Items {
			if a := &attached.Items[i]; a.Labels[v1alpha1.LabelHold] != "" {
				held = append(held, v1alpha1.HeldVolume{Attachment: a.Name, Claim: DescribeAttachment(ctx, c, a).Claim, NodeName: a.Spec.NodeName})
			}
		}
	}
	slices.SortFunc(held, func(a, b v1alpha1.HeldVolume) int { return strings.Compare(a.Attachment, b.Attachment) })
	return slices.Compact(held), nil
}

func forOneHost(pv *corev1.PersistentVolume) bool {
	return !slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteMany) && !slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany)
}

// WhyDetachCutsNothing says why a host can write to a CSI volume after its detach, if the volume shows that. The words follow the
// volume's name.
func WhyDetachCutsNothing(pv *corev1.PersistentVolume) string {
	switch storage := forecast.StorageOf(IDOf(pv).Driver); {
	case storage.Name == forecast.Mayastor:
		return "is of Mayastor, whose detach succeeds without reaching a node that does not answer"
	case IDOf(pv).Driver == forecast.ProxmoxPlugin:
		return "is of the Proxmox CSI plugin, whose detach can succeed while the VM still has the disk"
	case storage.Name == forecast.Trident && pv.Spec.CSI.VolumeAttributes["protocol"] != "block":
		return "is no block volume of Trident, so its detach does not cut a node off"
	default:
		return ""
	}
}

// whySharedMapping says why Trident would not cut the host of an attachment off. It does so by unmapping the LUN from an initiator
// group of that host alone, which SolidFire, NVMe and older volumes do not have. The attacher clears the groups with the detach.
func whySharedMapping(a *storagev1.VolumeAttachment) string {
	if forecast.StorageOf(a.Spec.Attacher).Name != forecast.Trident || !a.Status.Attached {
		return ""
	}
	// The group is named HOST-UUID or HOST-fcp-UUID. Trident shortens the host's name so that the whole has 96 characters.
	const uuidLength, shortestHost = len("-00000000-0000-0000-0000-000000000000"), 55
	group := cmp.Or(a.Status.AttachmentMetadata["iscsiIgroup"], a.Status.AttachmentMetadata["fcpIgroup"])
	host := strings.TrimSuffix(group[:max(0, len(group)-uuidLength)], "-fcp")
	if host == a.Spec.NodeName || len(host) >= shortestHost && strings.HasPrefix(a.Spec.NodeName, host) {
		return ""
	}
	return "is not mapped to an initiator group of this node alone, so Trident's detach does not cut the node off"
}

// AttachedOnly reports whether the storage lets only the attached host write to each volume of a pod. It is false in doubt.
func AttachedOnly(ctx context.Context, c client.Reader, p *corev1.Pod) bool {
	for _, claim := range podfacts.ClaimsOf(p) {
		pv, err := VolumeOf(ctx, c, p.Namespace, claim)
		if err != nil || !forOneHost(pv) {
			return false
		}
		id := IDOf(pv)
		if id.Driver == "" || WhyDetachCutsNothing(pv) != "" || forecast.StorageOf(id.Driver).EnforcesNothing {
			return false
		}
		var driver storagev1.CSIDriver
		err = c.Get(ctx, client.ObjectKey{Name: id.Driver}, &driver, client.UnsafeDisableDeepCopy)
		if !id.migrated { // without its CSIDriver, the cluster may not migrate a volume
			err = client.IgnoreNotFound(err)
		}
		if err != nil || !ptr.Deref(driver.Spec.AttachRequired, true) {
			return false
		}
	}
	return !slices.ContainsFunc(p.Spec.Volumes, podfacts.SharedInline)
}

// NeedsAttach reports whether a volume must be attached to a host before use.
func NeedsAttach(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) bool {
	name := IDOf(pv).Driver
	switch s := pv.Spec.PersistentVolumeSource; {
	case name != "":
		return DriverAttaches(ctx, c, name)
	case s.NFS != nil, s.CephFS != nil, s.Glusterfs != nil, s.HostPath != nil, s.Local != nil:
		return false
	}
	return true
}

// DriverAttaches reports whether the volumes of a CSI driver get VolumeAttachments.
func DriverAttaches(ctx context.Context, c client.Reader, name string) bool {
	var driver storagev1.CSIDriver
	err := c.Get(ctx, client.ObjectKey{Name: name}, &driver, client.UnsafeDisableDeepCopy)
	return err != nil || ptr.Deref(driver.Spec.AttachRequired, true) // attaching is the default
}

// NeverAttachedAgain reports whether a volume needs a CSI attacher, which refuses it because it is marked for deletion.
func NeverAttachedAgain(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) bool {
	return pv.DeletionTimestamp != nil && IDOf(pv).Driver != "" && NeedsAttach(ctx, c, pv)
}

// VolumeNeverAttachedAgain returns the name of such a volume of a pod, or "".
func VolumeNeverAttachedAgain(ctx context.Context, c client.Reader, p *corev1.Pod) string {
	for _, claim := range podfacts.ClaimsOf(p) {
		if pv, err := VolumeOf(ctx, c, p.Namespace, claim); err == nil && NeverAttachedAgain(ctx, c, pv) {
			return pv.Name
		}
	}
	return ""
}

// AttachedWithoutDriver reports whether a volume has an attachment that no driver has made. For a driver that cannot attach, the
// attacher only marks it as attached, and sets no finalizer. The reader must have [indexers.All].
func AttachedWithoutDriver(ctx context.Context, c client.Reader, pv *corev1.PersistentVolume) bool {
	var list storagev1.VolumeAttachmentList
	return c.List(ctx, &list, client.MatchingFields{indexed.AttachmentVolume: pv.Name}, client.UnsafeDisableDeepCopy) == nil &&
		slices.ContainsFunc(list.Items, func(a storagev1.VolumeAttachment) bool {
			return a.Status.Attached && a.DeletionTimestamp == nil && !hasDriverFinalizer(&a)
		})
}

// hasDriverFinalizer looks for that of Kubernetes' external-attacher, which runs beside the CSI driver.
func hasDriverFinalizer(a *storagev1.VolumeAttachment) bool {
	return slices.ContainsFunc(a.Finalizers, func(f string) bool { return strings.HasPrefix(f, "external-attacher/") })
}
