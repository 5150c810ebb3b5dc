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

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// Errors for hosts that cannot be told apart. Each is a reason of the condition FencingReady.
var (
	ErrIdentityShared = errors.New("two nodes have one identity")
	ErrAddressShared  = errors.New("two nodes have one device")
)

// checkIdentity returns nil if a device that reports this identity belongs to the host. The error names the field to
// correct.
func (d Device) checkIdentity(identity string) error {
	return d.cutError(d.compareIdentity(shortIdentity(identity)))
}

func (d Device) compareIdentity(identity string) error {
	differs := fencing.SameMachine(identity, d.SystemUUID)
	if differs == nil {
		return nil
	}
	if d.onPlatform {
		return fmt.Errorf("%w: %s was asked for machine %q, and answers for %q: correct the address in the FencingProfile", fencing.ErrIdentity, d.Address(), d.SystemUUID, identity)
	}
	if identity == "" && !d.addressOnly {
		if d.verified {
			return d.checkShared()
		}
		return fmt.Errorf("%w: the device at %s does not say which machine it belongs to: test it with a drill, or set identityCheck: AddressOnly for node %s in the FencingProfile", fencing.ErrIdentity, d.Address(), d.target.Node)
	}
	others, err := d.otherHostsWith(identity)
	switch {
	case len(others) == 1:
		return fmt.Errorf("%w: the device at %s says %q, which is the identity of %s: correct the address of node %s in the FencingProfile",
			fencing.ErrIdentity, d.Address(), identity, others[0], d.target.Node)
	case d.addressOnly && err != nil:
		return fmt.Errorf("%w: cannot check whether %q belongs to another node: %w", fencing.ErrIdentity, identity, err)
	case d.addressOnly:
		return nil
	case d.pinned && fencing.MachineKey(identity) != "":
		return fmt.Errorf("%w: pinnedSystemUUID of node %s is %q, its device reports %q: correct the address in the FencingProfile; if it is right, pin the reported value, or set identityCheck: AddressOnly if that value changes",
			fencing.ErrIdentity, d.target.Node, d.SystemUUID, identity)
	}
	return differs
}

// unverified reports whether a device with this identity counts as the host's only because the profile says so.
func (d Device) unverified(identity string) bool {
	if len(d.parts) > 0 {
		return slices.ContainsFunc(d.parts, func(p Device) bool { return p.unverified("") })
	}
	return d.addressOnly && !d.verified && fencing.SameMachine(identity, d.SystemUUID) != nil
}

// caveats says which checks the profile has turned off for a device with this identity.
func (d Device) caveats(identity string) string {
	var off []string
	if d.unverified(identity) {
		off = append(off, "no drill has verified this device (AddressOnly)")
	}
	for _, p := range append([]Device{d}, d.parts...) {
		if p.target.Options[fencing.OptionTrustUnlisted] == "true" {
			off = append(off, "the fence agent is trusted without a check of its answers (trustUnlisted)")
		}
	}
	return strings.Join(slices.Compact(off), "; ")
}

func (d Device) otherHostsWith(identity string) ([]string, error) {
	if d.others == nil {
		return nil, nil
	}
	return d.others(identity)
}

// checkShared returns an error if another host has the device too. Without an identity, nothing else tells them apart.
func (d Device) checkShared() error {
	if d.sharedWith == "" {
		return nil
	}
	return fmt.Errorf("%w: %s is the device of node %s and of %s, and nothing but the address is checked: correct that of one",
		ErrAddressShared, d.Address(), d.target.Node, d.sharedWith)
}

// checkAmbiguous returns an error if the device cannot be told from another host's, whatever identity it reports.
func (d Device) checkAmbiguous() error {
	if d.addressOnly {
		return d.checkShared()
	}
	others, err := d.otherHostsWith(d.SystemUUID)
	if err != nil {
		return fmt.Errorf("%w: whether another node has the identity of node %s cannot be told: %w", ErrIdentityShared, d.target.Node, err)
	}
	if len(others) == 0 {
		return nil
	}
	field := "status.nodeInfo.systemUUID"
	if d.pinned {
		field = "pinnedSystemUUID"
	}
	return fmt.Errorf("%w: %s of node %s is %q, and so is that of %s: delete the Node or entry that is no longer used; if both are used, set pinnedSystemUUID of each to the identity that its device reports, or set identityCheck: AddressOnly",
		ErrIdentityShared, field, d.target.Node, d.SystemUUID, strings.Join(others, " and "))
}

// otherHostsWith returns the hosts other than node that have an identity, by their Nodes or by a pinned identity, each
// once.
func (d *Devices) otherHostsWith(ctx context.Context, node, identity string) ([]string, error) {
	key := fencing.MachineKey(identity)
	if key == "" {
		return nil, nil
	}
	var nodes corev1.NodeList
	if err := d.Cache.List(ctx, &nodes, client.MatchingFields{MachineIndex.Name: key}, client.UnsafeDisableDeepCopy); err != nil {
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

// MachineIndex is the index of the manager's cache that finds Nodes by their system UUID, whatever its byte order.
var MachineIndex = indexers.Index{Object: &corev1.Node{}, Name: "machine", Values: func(o client.Object) []string {
	if key := fencing.MachineKey(observation.SystemUUID(o.(*corev1.Node))); key != "" {
		return []string{key}
	}
	return nil
}}

// FormatIdentity returns a system UUID in the form in which status shows it.
func FormatIdentity(systemUUID string) string { return fencing.Normalise(systemUUID) }

// namesHost reports whether the device's own report shows that it is the host's. Of several devices, each checks its own.
func (d Device) namesHost(identity string) bool {
	if len(d.parts) > 0 {
		return !slices.ContainsFunc(d.parts, func(p Device) bool { return p.addressOnly || p.verified || p.byProviderID })
	}
	return !d.byProviderID && fencing.SameMachine(identity, d.SystemUUID) == nil
}
