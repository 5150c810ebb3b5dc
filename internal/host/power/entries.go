// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
)

// deviceEntry is an entry for a host in a FencingProfile.
type deviceEntry struct{ node, profile string }

func (e deviceEntry) String() string {
	return fmt.Sprintf("node %s in FencingProfile %s", e.node, e.profile)
}

// entryIndex has the entries of all FencingProfiles, by the device's address and by the pinned identity.
type entryIndex struct {
	// versions has the UIDs and resource versions of the indexed profiles.
	versions string
	// templated is set if Nodes are indexed too, by a profile's template. The index is then valid for a short time.
	templated             bool
	builtAt               evidence.Instant
	byAddress, byIdentity map[string][]deviceEntry
}

// entries returns the index of all profiles' entries. It is rebuilt only after a profile has changed, because there may
// be thousands of entries and every reconcile of a host needs it.
func (d *Devices) entries(ctx context.Context) (*entryIndex, error) {
	var profiles v1alpha1.FencingProfileList
	if err := d.Cache.List(ctx, &profiles, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list FencingProfiles: %w", err)
	}
	var of strings.Builder
	for i := range profiles.Items {
		fmt.Fprintf(&of, "%s@%s ", profiles.Items[i].UID, profiles.Items[i].ResourceVersion)
	}
	d.indexMu.Lock()
	defer d.indexMu.Unlock()
	if d.index != nil && d.index.versions == of.String() && (!d.index.templated || d.Clock.Instant().Sub(d.index.builtAt) < templatedMaxAge) {
		return d.index, nil
	}
	index := &entryIndex{versions: of.String(), builtAt: d.Clock.Instant(), byAddress: map[string][]deviceEntry{}, byIdentity: map[string][]deviceEntry{}}
	for i := range profiles.Items {
		if err := index.add(ctx, d.Cache, &profiles.Items[i]); err != nil {
			return nil, err
		}
	}
	d.index = index
	return d.index, nil
}

// templatedMaxAge is how long an index is valid that depends on fields of Nodes.
const templatedMaxAge = 5 * time.Second

func (e *entryIndex) add(ctx context.Context, cache client.Reader, p *v1alpha1.FencingProfile) error {
	for _, l := range p.Spec.Levels {
		for _, m := range l.Methods {
			for _, d := range deviceMethods(m) {
				if err := e.addDevices(ctx, cache, p, d); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (e *entryIndex) addDevices(ctx context.Context, cache client.Reader, p *v1alpha1.FencingProfile, m v1alpha1.DeviceMethod) error {
	for _, h := range m.Hosts {
		from := deviceEntry{h.NodeName, p.Name}
		if h, err := completeEntry(m, h); err == nil && !isPlatform(m.Driver) {
			e.addDevice(h, from)
		}
		if key := fencing.MachineKey(h.PinnedSystemUUID); key != "" {
			e.byIdentity[key] = append(e.byIdentity[key], from)
		}
	}
	if m.HostTemplate == nil && !isPlatform(m.Driver) {
		return nil
	}
	e.templated = true
	return e.addTemplated(ctx, cache, p, m)
}

// addTemplated adds the devices of the Nodes that the profile selects and does not list. On a platform it adds
// the listed ones too, because their machines follow from their Nodes.
func (e *entryIndex) addTemplated(ctx context.Context, cache client.Reader, p *v1alpha1.FencingProfile, m v1alpha1.DeviceMethod) error {
	listed := map[string]bool{}
	if !isPlatform(m.Driver) {
		for _, h := range m.Hosts {
			listed[h.NodeName] = true
		}
		m.Hosts = nil
	}
	var nodes corev1.NodeList
	if err := cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("list Nodes: %w", err)
	}
	selects := fenceprofile.Selector(p)
	for i := range nodes.Items {
		n := &nodes.Items[i]
		if listed[n.Name] || !selects(n) {
			continue
		}
		if h, err := hostEntry(m, n); err == nil {
			e.addDevice(h, deviceEntry{n.Name, p.Name})
		}
	}
	return nil
}

func (e *entryIndex) addDevice(h entry, from deviceEntry) {
	key := deviceKey(h)
	e.byAddress[key] = append(e.byAddress[key], from)
}

// otherHostAt returns the entry of a host other than node that has the device, or an empty string.
func (e *entryIndex) otherHostAt(h entry, node string) string {
	for _, other := range e.byAddress[deviceKey(h)] {
		if other.node != node {
			return other.String()
		}
	}
	return ""
}

// deviceKey returns the same key for different spellings of an address.
func deviceKey(h entry) string {
	address := strings.ToLower(strings.TrimSuffix(h.Address, "."))
	if ip, err := netip.ParseAddr(address); err == nil {
		address = ip.Unmap().String()
	}
	return addressOf(address, h.port, h.plug())
}
