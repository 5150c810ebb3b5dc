// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/fencing"
)

// Errors for hosts that cannot be told apart. Each is a reason of the condition FencingReady.
var (
	ErrIdentityShared = errors.New("two hosts have one identity")
	ErrAddressShared  = errors.New("two hosts have one device")
)

// CheckIdentity returns nil if a device that reports this identity belongs to the host. The error names the field to
// correct.
func (d Device) CheckIdentity(identity string) error {
	differs := fencing.SameMachine(identity, d.SystemUUID)
	if differs == nil {
		return nil
	}
	if identity == "" && !d.AddressOnly {
		if d.Verified {
			return d.checkShared()
		}
		return fmt.Errorf("%w: the device at %s does not say which machine it belongs to: test it with a drill, or set identityCheck: AddressOnly for host %s in the FencingProfile", fencing.ErrIdentity, d.Address(), d.Target.Node)
	}
	others, err := d.otherHostsWith(identity)
	switch {
	case len(others) == 1:
		return fmt.Errorf("%w: the device at %s says %q, which is the identity of %s: correct the address of host %s in the FencingProfile",
			fencing.ErrIdentity, d.Address(), identity, others[0], d.Target.Node)
	case d.AddressOnly && err != nil:
		return fmt.Errorf("%w: cannot check whether %q belongs to another host: %w", fencing.ErrIdentity, identity, err)
	case d.AddressOnly:
		return nil
	case d.Pinned && fencing.MachineKey(identity) != "":
		return fmt.Errorf("%w: pinnedSystemUUID of host %s is %q, its device reports %q: correct the address in the FencingProfile; if it is right, pin the reported value, or set identityCheck: AddressOnly if that value changes",
			fencing.ErrIdentity, d.Target.Node, d.SystemUUID, identity)
	}
	return differs
}

// Unverified reports whether a device with this identity counts as the host's only because the profile says so.
func (d Device) Unverified(identity string) bool {
	if len(d.parts) > 0 {
		return slices.ContainsFunc(d.parts, func(p Device) bool { return p.Unverified("") })
	}
	return d.AddressOnly && !d.Verified && fencing.SameMachine(identity, d.SystemUUID) != nil
}

// Caveats says which checks the profile has turned off for a device with this identity.
func (d Device) Caveats(identity string) string {
	var caveats []string
	if d.Unverified(identity) {
		caveats = append(caveats, "no drill has verified this device (AddressOnly)")
	}
	for _, p := range append([]Device{d}, d.parts...) {
		if p.Target.Options[fencing.OptionTrustUnlisted] == "true" {
			caveats = append(caveats, "the fence agent is trusted without a check of its answers (trustUnlisted)")
		}
	}
	return strings.Join(slices.Compact(caveats), "; ")
}

func (d Device) otherHostsWith(identity string) ([]string, error) {
	if d.others == nil {
		return nil, nil
	}
	return d.others(identity)
}

// checkShared returns an error if another host has the device too. Without an identity, nothing else tells them apart.
func (d Device) checkShared() error {
	if d.SharedWith == "" {
		return nil
	}
	return fmt.Errorf("%w: %s is the device of host %s and of %s, and nothing but the address is checked: correct that of one",
		ErrAddressShared, d.Address(), d.Target.Node, d.SharedWith)
}

// checkAmbiguous returns an error if the device cannot be told from another host's, whatever identity it reports.
func (d Device) checkAmbiguous() error {
	if d.AddressOnly {
		return d.checkShared()
	}
	others, err := d.otherHostsWith(d.SystemUUID)
	if err != nil {
		return fmt.Errorf("%w: whether another host has the identity of host %s cannot be told: %w", ErrIdentityShared, d.Target.Node, err)
	}
	if len(others) == 0 {
		return nil
	}
	field := "status.nodeInfo.systemUUID"
	if d.Pinned {
		field = "pinnedSystemUUID"
	}
	return fmt.Errorf("%w: %s of host %s is %q, and so is that of %s: delete the Node or entry that is no longer used; if both are used, set pinnedSystemUUID of each to the identity that its device reports, or set identityCheck: AddressOnly",
		ErrIdentityShared, field, d.Target.Node, d.SystemUUID, strings.Join(others, " and "))
}

// otherHostsWith returns the hosts other than node that have an identity, by their Nodes or by a pinned identity, each
// once.
func (d *Devices) otherHostsWith(ctx context.Context, node, identity string) ([]string, error) {
	key := fencing.MachineKey(identity)
	if key == "" {
		return nil, nil
	}
	var nodes corev1.NodeList
	if err := d.Cache.List(ctx, &nodes, client.MatchingFields{inventory.IndexNodeMachine: key}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list Nodes: %w", err)
	}
	entries, err := d.entries(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	for _, e := range entries.byIdentity[key] {
		found[e.node] = e.String()
	}
	for i := range nodes.Items {
		found[nodes.Items[i].Name] = "Node " + nodes.Items[i].Name
	}
	delete(found, node)
	return slices.Sorted(maps.Values(found)), nil
}
