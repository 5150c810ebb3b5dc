// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
)

// Certificate is one that a fence device has shown to the manager.
type Certificate struct {
	Device, Fingerprint string
	// Node is empty for a device that serves all nodes.
	Node    string
	options *map[string]string
}

// Pin writes the fingerprint into the profile that Untrusted has got.
func (c Certificate) Pin() {
	if *c.options == nil {
		*c.options = map[string]string{}
	}
	(*c.options)[redfish.OptionCertificateSHA256] = c.Fingerprint
}

// Untrusted returns the certificates that the status of a profile names, of the devices that its spec lists.
func Untrusted(profile *v1alpha1.FencingProfile) (found []Certificate) {
	for _, h := range slices.Concat(profile.Status.Readiness, profile.Status.OtherMethods) {
		device := deviceNamed(profile, h.Method)
		if h.UntrustedCertificate == "" || device == nil {
			continue
		}
		c := Certificate{Device: h.Device, Fingerprint: h.UntrustedCertificate}
		if device.Address != "" {
			c.Device, c.options = device.Address, &device.Options
		} else if i := slices.IndexFunc(device.Hosts, func(d v1alpha1.HostDevice) bool { return d.NodeName == h.NodeName }); i >= 0 {
			c.Node, c.options = h.NodeName, &device.Hosts[i].Options
		}
		if c.options != nil && !slices.ContainsFunc(found, func(o Certificate) bool { return o.options == c.options }) {
			found = append(found, c)
		}
	}
	return found
}

// deviceNamed returns the device of a method, or nil.
func deviceNamed(profile *v1alpha1.FencingProfile, method string) *v1alpha1.DeviceMethod {
	for _, level := range profile.Spec.Levels {
		if i := slices.IndexFunc(level.Methods, func(m v1alpha1.FencingMethod) bool { return m.Name == method }); i >= 0 {
			return level.Methods[i].Device
		}
	}
	return nil
}
