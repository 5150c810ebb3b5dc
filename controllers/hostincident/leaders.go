// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"regexp"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// gatherLeaders finds the Leases of CSI controllers whose holder is one of the host's pods, and cannot be a pod of another
// host.
func (r *Reconciler) gatherLeaders(ctx context.Context, w *hostState, pods []corev1.Pod) error {
	var drivers storagev1.CSIDriverList
	if err := r.Client.List(ctx, &drivers, client.UnsafeDisableDeepCopy); err != nil || len(drivers.Items) == 0 {
		return err
	}
	var leases coordinationv1.LeaseList
	notOfHosts := fields.AndSelectors(fields.OneTermNotEqualSelector("metadata.namespace", corev1.NamespaceNodeLease), fields.OneTermNotEqualSelector("metadata.namespace", wire.Namespace))
	if err := r.Live.List(ctx, &leases, client.MatchingFieldsSelector{Selector: notOfHosts}); err != nil {
		return err
	}
	neighbours := map[string][]corev1.Pod{}
	for i := range leases.Items {
		l := &leases.Items[i]
		if !isOfCSIController(l, drivers.Items) || !heldOnlyOn(w.snapshot.Host.Node, l, pods) {
			continue
		}
		if neighbours[l.Namespace] == nil {
			var all corev1.PodList
			if err := r.Live.List(ctx, &all, client.InNamespace(l.Namespace)); err != nil {
				return err
			}
			neighbours[l.Namespace] = all.Items
		}
		if heldOnlyOn(w.snapshot.Host.Node, l, neighbours[l.Namespace]) {
			w.leaders = append(w.leaders, l)
			w.snapshot.Storage.Leaders = append(w.snapshot.Storage.Leaders, l.Namespace+"/"+l.Name)
		}
	}
	return nil
}

var notInLeaseNames = regexp.MustCompile(`[^a-zA-Z0-9-]`)

// sanitized returns a name as the leader election of the CSI sidecars writes it (csi-lib-utils).
func sanitized(name string) string { return notInLeaseNames.ReplaceAllString(name, "-") }

// isOfCSIController reports whether a Lease has the name that a controller of one of the drivers gives it: the provisioner,
// the attacher, the resizer, the snapshotter, the sidecar of csi-addons, or ceph-csi's own controller.
func isOfCSIController(l *coordinationv1.Lease, drivers []storagev1.CSIDriver) bool {
	return slices.ContainsFunc(drivers, func(driver storagev1.CSIDriver) bool {
		d := sanitized(driver.Name)
		return slices.Contains([]string{d, "external-attacher-leader-" + d, "external-resizer-" + d, "external-snapshotter-leader-" + d, d + "-csi-addons", d + "-" + l.Namespace}, sanitized(l.Name))
	})
}

// heldOnlyOn reports whether some of the pods may hold the Lease, and all of those are on the host.
func heldOnlyOn(host string, l *coordinationv1.Lease, pods []corev1.Pod) (held bool) {
	holder, _, _ := strings.Cut(ptr.Deref(l.Spec.HolderIdentity, ""), "_") // controller-runtime appends a UUID
	for i := range pods {
		p := &pods[i]
		if holder == "" || p.Namespace != l.Namespace || !slices.ContainsFunc(identitiesOf(p), func(name string) bool { return sanitized(name) == sanitized(holder) }) {
			continue
		}
		if p.Spec.NodeName != host {
			return false
		}
		held = true
	}
	return held
}

// identitiesOf returns the names under which a pod may lead: its own, or its hostname. On the host's network the hostname is
// the host's.
func identitiesOf(p *corev1.Pod) []string {
	if p.Spec.HostNetwork {
		short, _, _ := strings.Cut(p.Spec.NodeName, ".")
		return []string{p.Name, p.Spec.NodeName, short}
	}
	return []string{p.Name, p.Spec.Hostname, strings.TrimRight(p.Name[:min(len(p.Name), validation.DNS1123LabelMaxLength)], "-.")}
}

// endLease deletes a Lease, unless it has changed since it was read. A standby creates it again at its next try. The
// right to delete is less than the right to update, with which one could take the lead and keep it.
func (r *Reconciler) endLease(ctx context.Context, w *hostState, name string) {
	l := w.leaders[slices.Index(w.snapshot.Storage.Leaders, name)]
	err := r.Client.Delete(ctx, l, client.Preconditions{UID: &l.UID, ResourceVersion: &l.ResourceVersion})
	entry := v1alpha1.LeaderLease{Name: name, Ended: err == nil}
	switch {
	case err == nil:
		r.event(w, "Normal", "LeaseEnded", "Lease %s of a CSI controller on host %s was ended, so that a standby takes over", name, w.snapshot.Host.Node)
	case apierrors.IsForbidden(err):
		entry.Message = "Holdfast may not end it: bind the ClusterRole holdfast-csi-leases in namespace " + l.Namespace
	default:
		entry.Message = err.Error()
	}
	after := w.afterProof()
	after.InspectedAt, after.Leases = &metav1.Time{Time: r.Clock.Now()}, append(after.Leases, entry)
}
