// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// gatherLeaders finds the Leases that a CSI controller or the control plane holds on the host.
func (l *look) gatherLeaders(ctx context.Context, pods []corev1.Pod) error {
	var drivers storagev1.CSIDriverList
	controlPlane := l.Node != nil && leaders.RunsControlPlane(l.Node)
	if err := l.Cache.List(ctx, &drivers, client.UnsafeDisableDeepCopy); err != nil || len(drivers.Items) == 0 && !controlPlane {
		return err
	}
	var leases coordinationv1.LeaseList
	if err := l.Live.List(ctx, &leases, client.MatchingFieldsSelector{Selector: leaders.NotOfHosts}); err != nil {
		return err
	}
	if controlPlane {
		if err := l.gatherControlPlaneLeaders(ctx, leases.Items); err != nil {
			return err
		}
	}
	return l.gatherCSILeaders(ctx, leases.Items, drivers.Items, pods)
}

func (l *look) gatherControlPlaneLeaders(ctx context.Context, leases []coordinationv1.Lease) error {
	var nodes corev1.NodeList
	err := l.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy)
	for i := range leases {
		lease, key := &leases[i], client.ObjectKeyFromObject(&leases[i])
		if leaders.OfControlPlane(key) && leaders.Holder(lease, nodes.Items) == l.Node.Name && !leaders.StillRenewed(lease, l.Clock.Now()) {
			l.Leaders[key.String()] = lease
		}
	}
	return err
}

// gatherCSILeaders finds the Leases whose holder is one of the host's pods, and cannot be a pod of another host.
func (l *look) gatherCSILeaders(ctx context.Context, leases []coordinationv1.Lease, drivers []storagev1.CSIDriver, pods []corev1.Pod) error {
	neighbours := map[string][]corev1.Pod{}
	for i := range leases {
		lease := &leases[i]
		if !isOfCSIController(lease, drivers) || !heldOnlyOn(l.Seen.Host.Node, lease, pods) {
			continue
		}
		if neighbours[lease.Namespace] == nil {
			var all corev1.PodList
			if err := l.Live.List(ctx, &all, client.InNamespace(lease.Namespace)); err != nil {
				return err
			}
			neighbours[lease.Namespace] = all.Items
		}
		if heldOnlyOn(l.Seen.Host.Node, lease, neighbours[lease.Namespace]) {
			l.Leaders[lease.Namespace+"/"+lease.Name] = lease
		}
	}
	return nil
}

// isOfCSIController reports whether a Lease has the name that a controller of one of the drivers gives it: the provisioner,
// the attacher, the resizer, the snapshotter, the sidecar of csi-addons, or ceph-csi's own controller.
func isOfCSIController(lease *coordinationv1.Lease, drivers []storagev1.CSIDriver) bool {
	return slices.ContainsFunc(drivers, func(driver storagev1.CSIDriver) bool {
		name := leaders.Sanitized(driver.Name)
		names := []string{name, leaders.AttacherPrefix + name, "external-resizer-" + name, "external-snapshotter-leader-" + name,
			name + "-csi-addons", name + "-" + lease.Namespace}
		return slices.Contains(names, leaders.Sanitized(lease.Name))
	})
}

// heldOnlyOn reports whether some of the pods may hold the Lease, and all of those are on the host.
func heldOnlyOn(host string, lease *coordinationv1.Lease, pods []corev1.Pod) (held bool) {
	holder, _, _ := strings.Cut(ptr.Deref(lease.Spec.HolderIdentity, ""), "_") // controller-runtime appends a UUID
	for i := range pods {
		p := &pods[i]
		if holder == "" || p.Namespace != lease.Namespace ||
			!slices.ContainsFunc(identitiesOf(p), func(name string) bool { return leaders.Sanitized(name) == leaders.Sanitized(holder) }) {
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
