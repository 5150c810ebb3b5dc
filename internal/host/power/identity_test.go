// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

const (
	uuidA        = "4c4c4544-0042-3510-8052-b4c04f4a4e32"
	uuidB        = "6f1f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5"
	uuidC        = "00112233-4455-4677-8899-aabbccddeeff"
	uuidASwapped = "44454c4c-4200-1035-8052-b4c04f4a4e32" // uuidA with its first fields swapped
	vendorUUID   = "03000200-0400-0500-0006-000700080009"
)

// node returns a Node with a system UUID.
func node(name, systemUUID string) *corev1.Node {
	n := nodeInRack(name)
	n.Status.NodeInfo.SystemUUID = systemUUID
	return n
}

// profileWithEntries returns a profile with entries for the hosts, after change was applied to them.
func profileWithEntries(name string, change func(hosts map[string]*v1alpha1.HostDevice), hosts ...string) *v1alpha1.FencingProfile {
	m := ipmiMethod(hosts...)
	of := map[string]*v1alpha1.HostDevice{}
	for i := range m.Hosts {
		of[m.Hosts[i].NodeName] = &m.Hosts[i]
	}
	change(of)
	return profile(name, m)
}

// deviceOf returns the device of host a in the first profile, in a cluster with these Nodes.
func deviceOf(t *testing.T, systemUUID string, profiles []*v1alpha1.FencingProfile, nodes ...*corev1.Node) Device {
	t.Helper()
	objects := []client.Object{secret(map[string]string{"username": "u", "password": "p"})}
	for _, p := range profiles {
		objects = append(objects, p)
	}
	for _, n := range nodes {
		objects = append(objects, n)
	}
	got := devices(t, objects...).ForHost(t.Context(), profiles[0], host("a"), evidence.Host{SystemUUID: systemUUID})
	if len(got) != 1 {
		t.Fatalf("%d devices, want 1", len(got))
	}
	return got[0]
}

// wantError fails the test unless err is want and contains all the words.
func wantError(t *testing.T, err, want error, words ...string) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%q does not contain %q", err, w)
		}
	}
}

type hostEntries = map[string]*v1alpha1.HostDevice

func unchanged(hostEntries) {}

func TestDevicesForHostRefusesDuplicateIdentity(t *testing.T) {
	pin := func(host, uuid string) func(hostEntries) {
		return func(h hostEntries) { h[host].PinnedSystemUUID = uuid }
	}
	for name, c := range map[string]struct {
		profiles []*v1alpha1.FencingProfile
		nodes    []*corev1.Node
		words    []string
	}{
		"two Nodes": {[]*v1alpha1.FencingProfile{profileWithEntries("r", unchanged, "a")}, []*corev1.Node{node("a", uuidA), node("b", uuidA)},
			[]string{"systemUUID of node a", uuidA, "Node b", "pinnedSystemUUID", "identityCheck: AddressOnly"}},
		"two Nodes, different byte order": {[]*v1alpha1.FencingProfile{profileWithEntries("r", unchanged, "a")}, []*corev1.Node{node("a", uuidA), node("b", uuidASwapped)}, []string{"Node b"}},
		"a pinned identity and another Node's": {[]*v1alpha1.FencingProfile{profileWithEntries("r", pin("a", uuidB), "a")}, []*corev1.Node{node("a", uuidA), node("b", uuidB)},
			[]string{"pinnedSystemUUID of node a", uuidB, "Node b"}},
		"a Node's identity, pinned for another host in another profile": {[]*v1alpha1.FencingProfile{profileWithEntries("r", unchanged, "a"), profileWithEntries("other", pin("b", uuidASwapped), "b")}, []*corev1.Node{node("a", uuidA), node("b", uuidB)},
			[]string{"node b in FencingProfile other"}},
		"pinned for both hosts": {[]*v1alpha1.FencingProfile{profileWithEntries("r", func(h hostEntries) { pin("a", uuidC)(h); pin("b", uuidC)(h) }, "a", "b")}, []*corev1.Node{node("a", uuidA), node("b", uuidB)},
			[]string{"node b in FencingProfile r"}},
	} {
		t.Run(name, func(t *testing.T) {
			wantError(t, deviceOf(t, uuidA, c.profiles, c.nodes...).Err, ErrIdentityShared, c.words...)
		})
	}
	pinned := profileWithEntries("r", pin("a", uuidA), "a")
	if d := deviceOf(t, uuidA, []*v1alpha1.FencingProfile{pinned}, node("a", uuidA), node("b", uuidB)); d.Err != nil || d.checkIdentity(uuidASwapped) != nil {
		t.Errorf("a host with its own identity pinned is refused: %v, %v", d.Err, d.checkIdentity(uuidASwapped))
	}
}

func TestCheckIdentityErrorNamesRemedy(t *testing.T) {
	pinned := func(h hostEntries) { h["a"].PinnedSystemUUID = uuidC }
	for name, c := range map[string]struct {
		change     func(hostEntries)
		node, says string
		words      []string
	}{
		"identity of another Node":          {unchanged, uuidA, uuidB, []string{uuidB, "Node b", "correct the address of node a"}},
		"identity of no Node":               {unchanged, uuidA, uuidC, []string{uuidA, uuidC, "pinnedSystemUUID", "identityCheck: AddressOnly"}},
		"no identity":                       {unchanged, uuidA, "", []string{"identityCheck: AddressOnly"}},
		"a vendor's default":                {unchanged, uuidA, vendorUUID, []string{vendorUUID, "identityCheck: AddressOnly"}},
		"the Node has no valid identity":    {unchanged, vendorUUID, uuidC, []string{vendorUUID, uuidC, "pinnedSystemUUID"}},
		"different from the pinned one":     {pinned, uuidA, "5d3c0f0a-9c3e-4a52-8a77-0f6f7f1f2b1c", []string{uuidC, "5d3c0f0a", "pinnedSystemUUID of node a", "identityCheck: AddressOnly"}},
		"pinned, but not reported":          {pinned, uuidA, "", []string{"identityCheck: AddressOnly"}},
		"the Node's, but another is pinned": {pinned, uuidA, uuidA, []string{uuidA, uuidC, "pinnedSystemUUID of node a"}},
	} {
		t.Run(name, func(t *testing.T) {
			d := deviceOf(t, c.node, []*v1alpha1.FencingProfile{profileWithEntries("r", c.change, "a")}, node("a", c.node), node("b", uuidB))
			if d.Err != nil {
				t.Fatal(d.Err)
			}
			wantError(t, d.checkIdentity(c.says), fencing.ErrIdentity, c.words...)
		})
	}
}

func TestAddressOnlyRefusesOtherNodesDevice(t *testing.T) {
	addressOnly := func(h hostEntries) { h["a"].IdentityCheck = v1alpha1.IdentityCheckAddressOnly }
	d := deviceOf(t, uuidA, []*v1alpha1.FencingProfile{profileWithEntries("r", addressOnly, "a")}, node("a", uuidA), node("b", uuidB), node("c", uuidC), node("d", uuidC))
	if d.Err != nil {
		t.Fatal(d.Err)
	}
	for name, identity := range map[string]string{
		"no identity": "", "a vendor's default": vendorUUID, "its host's": uuidASwapped, "new at each start": "5d3c0f0a-9c3e-4a52-8a77-0f6f7f1f2b1c", "shared by two Nodes, so it identifies none": uuidC,
	} {
		if err := d.checkIdentity(identity); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	wantError(t, d.checkIdentity(uuidB), fencing.ErrIdentity, "Node b", "correct the address of node a")
}

func TestSharedDeviceNeedsIdentity(t *testing.T) {
	same := func(check v1alpha1.IdentityCheck) *v1alpha1.FencingProfile {
		return profileWithEntries("r", func(h hostEntries) { h["a"].Address, h["b"].Address, h["a"].IdentityCheck = "BMC-1", "bmc-1.", check }, "a", "b")
	}
	nodes := []*corev1.Node{node("a", uuidA), node("b", uuidB)}
	wantError(t, deviceOf(t, uuidA, []*v1alpha1.FencingProfile{same(v1alpha1.IdentityCheckAddressOnly)}, nodes...).Err, ErrAddressShared, "BMC-1", "node a", "node b in FencingProfile r")
	d := deviceOf(t, uuidA, []*v1alpha1.FencingProfile{same("")}, nodes...)
	if d.Err != nil || d.checkIdentity(uuidA) != nil || !strings.Contains(d.sharedWith, "node b") {
		t.Errorf("a wrong address in the entry of host b disables host a: %v, %v, shared with %q", d.Err, d.checkIdentity(uuidA), d.sharedWith)
	}
}
