// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
)

// returnFindings returns what in the storage would keep a fenced host of the app from working again.
func (a *Adviser) returnFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	found := a.Shared.storagePods.Get("", a.Clock.Instant(), answerMaxAge, func() storagepods.Survey {
		return storagepods.Find(ctx, a.Cache, a.Live)
	})
	hosts := map[string]bool{}
	for _, p := range s.LivePods() {
		if hosts[p.Spec.NodeName] = true; p.Spec.NodeName == "" || !slices.ContainsFunc(storage.DriversOf(ctx, a.Cache, p), storagepods.IsCeph) {
			continue
		}
		for _, old := range found.Outdated {
			out = append(out, finding(v1alpha1.ReasonStorageTooOld, "", "%s %s %s: upgrade it to %s or later", old.Name, old.Version, old.Harm, old.Needs))
		}
		if a.storagePodsOn(ctx, p.Spec.NodeName).cephBans && !a.hasStorageAddress(ctx, p.Spec.NodeName) {
			out = append(out, finding(v1alpha1.ReasonDriverBanStays, "",
				"ceph-csi runs with --enable-fencing, so it bans a fenced node for years, and Holdfast knows no address by which to lift that ban: "+
					"create a NetworkFenceClass for the driver, and bind the ClusterRole holdfast-blocklist"))
		}
	}
	for _, d := range found.Intolerant {
		if hosts[d.Host] {
			names := found.Names(func(other storagepods.Daemon) bool { return hosts[other.Host] && other.SetIn == d.SetIn })
			out = append(out, finding(v1alpha1.ReasonStorageDaemonsKeptAway, "",
				"Holdfast's taints would keep %s from a fenced node until the storage has done its part, which may need that daemon: "+
					"tolerate %s and %s with the operator Exists in %s", strings.Join(names, ", "), v1alpha1.TaintFenced, v1alpha1.TaintOutOfService, d.SetIn))
		}
	}
	return out
}

// hasStorageAddress reports whether Holdfast has recorded the address at which the storage sees a host. It is true in doubt.
func (a *Adviser) hasStorageAddress(ctx context.Context, host string) bool {
	var node corev1.Node
	return a.Cache.Get(ctx, client.ObjectKey{Name: host}, &node, client.UnsafeDisableDeepCopy) != nil || len(blocklist.RecordOf(&node).Clients) > 0
}
