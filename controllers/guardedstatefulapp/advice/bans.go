// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// banFindings returns why the app's hosts would get no ban from Ceph, or suffer from that of another host.
func (a *Adviser) banFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	for _, p := range s.LivePods() {
		var node corev1.Node
		if p.Spec.NodeName == "" || a.Cache.Get(ctx, client.ObjectKey{Name: p.Spec.NodeName}, &node, client.UnsafeDisableDeepCopy) != nil {
			continue
		}
		for _, c := range blocklist.RecordOf(&node).Clients {
			ofClass := func(driver string) bool { return driver == c.Driver || storagepods.IsCeph(driver) }
			switch {
			case c.Lift == blocklist.LiftWorks, !slices.ContainsFunc(storage.DriversOf(ctx, a.Cache, p), ofClass):
			case c.Lift == blocklist.LiftFails:
				out = append(out, finding(v1alpha1.ReasonBanCannotBeLifted, "", "%s", blocklist.CannotLift(c.Class)))
			case c.Lift == blocklist.LiftCannotBan:
				out = append(out, finding(v1alpha1.ReasonBanCannotBeSet, "", "%s", blocklist.CannotBan(c.Class)))
			case c.Lift == blocklist.LiftUnanswered:
				out = append(out, finding(v1alpha1.ReasonBanCannotBeSet, "", "%s", blocklist.Unanswered(c.Class)))
			}
		}
		for host, incident := range s.Incidents {
			fenced := node.Name == host && observation.SystemUUID(&node) == incident.Spec.SystemUUID // and no other machine of that name
			for _, address := range blocklist.FencedAddresses(incident) {
				if !fenced && blocklist.OtherUser(address, "", []corev1.Node{node}) != "" {
					out = append(out, finding(v1alpha1.ReasonAddressBanned, "", "node %s cannot use Ceph, because its address %s is on the blocklist "+
						"as the fence of node %s: give it another address, or end that ban as incident %s says", node.Name, address, host, incident.Name))
				}
			}
		}
	}
	return out
}
