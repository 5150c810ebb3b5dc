// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fenceprofile

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

// locations has the drivers and fence agents whose device is not in the host's own machine. OpenStack counts as a
// hypervisor, because it cannot stop an instance whose compute node is down.
var locations = map[forecast.Location][]string{
	forecast.InHypervisor: {"vsphere", "proxmox",
		"fence_kubevirt", "fence_openstack", "fence_pve", "fence_rhevm", "fence_vbox", "fence_virsh", "fence_vmware", "fence_vmware_rest",
		"fence_vmware_soap", "fence_xenapi"},
	forecast.Apart: {"ec2",
		"fence_aliyun", "fence_aws", "fence_azure_arm", "fence_gce", "fence_ibm_vpc",
		"fence_apc", "fence_apc_snmp", "fence_cyberpower_ssh", "fence_eaton_snmp", "fence_eaton_ssh", "fence_emerson", "fence_eps",
		"fence_ipdu", "fence_netio", "fence_raritan", "fence_tripplite_snmp", "fence_wti"},
}

// LocationOf says where the devices of a method are for a host. A method needs all its devices, so the one that is lost
// first decides.
func LocationOf(m v1alpha1.FencingMethod, host string) forecast.Location {
	if m.Device != nil {
		return deviceLocation(m.Device, host)
	}
	if len(m.Devices) == 0 {
		return forecast.InMachine
	}
	nearest := forecast.Apart
	for i := range m.Devices {
		nearest = min(nearest, deviceLocation(&m.Devices[i], host))
	}
	return nearest
}

func deviceLocation(d *v1alpha1.DeviceMethod, host string) forecast.Location {
	const agent = "agent" // both the driver for fence agents, and its option that names one
	name := d.Driver
	if name == agent {
		var own map[string]string
		if i := slices.IndexFunc(d.Hosts, func(h v1alpha1.HostDevice) bool { return h.NodeName == host }); i >= 0 {
			own = d.Hosts[i].Options
		} else if d.HostTemplate != nil {
			own = d.HostTemplate.Options
		}
		name = strings.TrimSpace(cmp.Or(own[agent], d.Options[agent]))
	}
	for location, names := range locations {
		if slices.Contains(names, name) {
			return location
		}
	}
	return forecast.InMachine
}
