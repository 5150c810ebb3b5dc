// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// NameResolver periodically resolves the names of all fence devices, also on standbys. A replica that takes over needs
// the addresses if the DNS server was lost together with the leader's host. It implements manager.Runnable.
type NameResolver struct {
	Client client.Reader
	Clock  *monotonic.Clock
	// Resolve looks up a name and caches its addresses, as drivers.Resolve does.
	Resolve func(ctx context.Context, name string) error
}

// resolveEvery is the interval of lookups.
const resolveEvery = 5 * time.Minute

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (*NameResolver) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (n *NameResolver) Start(ctx context.Context) error {
	tick := n.Clock.NewTicker(resolveEvery)
	defer tick.Stop()
	for {
		n.resolveAll(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}

// resolveAll resolves each name once. Errors are ignored here: the next reading of the device reports them.
func (n *NameResolver) resolveAll(ctx context.Context) {
	var list v1alpha1.FencingProfileList
	if err := n.Client.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return
	}
	asked := map[string]bool{}
	for i := range list.Items {
		for _, address := range listedAddresses(&list.Items[i]) {
			if !asked[address] && ctx.Err() == nil {
				asked[address] = true
				_ = n.Resolve(ctx, address)
			}
		}
	}
}

// listedAddresses returns the addresses of the profile's platforms, and of the devices that it lists by host.
func listedAddresses(p *v1alpha1.FencingProfile) (all []string) {
	for _, l := range p.Spec.Levels {
		for _, m := range l.Methods {
			for _, d := range deviceMethods(m) {
				if e, err := completeEntry(d, v1alpha1.HostDevice{}); err == nil && e.Address != "" {
					all = append(all, e.Address)
				}
				for _, h := range d.Hosts {
					if e, err := completeEntry(d, h); err == nil && e.Address != "" {
						all = append(all, e.Address)
					}
				}
			}
		}
	}
	return all
}
