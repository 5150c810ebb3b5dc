// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestPastedAddresses has each address in the field ipmi, or with the driver redfish.
func TestPastedAddresses(t *testing.T) {
	for _, c := range []struct {
		driver, address string
		port            int32
		// want is the device's address, or a part of the error.
		want string
	}{
		{"redfish", "bmc.example.com", 0, "bmc.example.com"},
		{"redfish", " \thttps://bmc.example.com/ \n", 0, "bmc.example.com"},
		{"redfish", "https://bmc.example.com/restgui/index.html?a#/", 0, "bmc.example.com"},
		{"redfish", "bmc.example.com/redfish/v1", 0, "bmc.example.com"},
		{"redfish", "192.0.2.11:8443", 0, "192.0.2.11:8443"},
		{"redfish", "192.0.2.11:443", 443, "192.0.2.11:443"},
		{"redfish", "[2001:db8::1]", 0, "2001:db8::1"},
		{"redfish", "2001:db8::1", 0, "2001:db8::1"},
		{"redfish", "https://[2001:db8::1]:8443/", 0, "[2001:db8::1]:8443"},
		{"ipmi", "192.0.2.11:443", 623, "192.0.2.11:623"},
		{"ipmi", "https://192.0.2.11:8443/", 623, "192.0.2.11:623"},
		{"ipmi", "192.0.2.11:6230", 623, "192.0.2.11:6230"},
		{"agent", "https://pve.example.com:8006/#v1:0:18", 0, "pve.example.com:8006"},
		{"metal3", " metal3/worker-1 ", 0, "metal3/worker-1"},
		{"redfish", "192.0.2.11:443", 8443, "the address of node a has the port 443, and the method has port 8443"},
		{"redfish", "http://bmc.example.com", 0, "write https://"},
		{"redfish", "https://root:" + password + "@bmc.example.com", 0, "put the credentials into the Secret"},
		{"redfish", "bmc 1.example.com", 0, "the address of node a is no host name or IP address"},
	} {
		got, err := hostEntry(v1alpha1.DeviceMethod{Driver: c.driver, Port: c.port, Hosts: []v1alpha1.HostDevice{{NodeName: "a", Address: c.address}}}, host("a"))
		if err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), password)) || err == nil && addressOf(got.Address, got.port, "") != c.want {
			t.Errorf("%s %q: %q, port %d, %v; want %s", c.driver, c.address, got.Address, got.port, err, c.want)
		}
	}
}

func TestPastedAddressOfAnotherHostsDeviceIsNoticed(t *testing.T) {
	p := profileWithEntries("one", func(h hostEntries) {
		h["a"].Address, h["a"].IdentityCheck = "https://BMC-b/", v1alpha1.IdentityCheckAddressOnly
	}, "a", "b")
	wantError(t, deviceOf(t, uuidA, []*v1alpha1.FencingProfile{p}).Err, ErrAddressShared, "node b")
}
