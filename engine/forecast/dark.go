// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Location is where a fence device is, seen from its host. The zero value promises least.
type Location uint8

const (
	// InMachine is a BMC, or a device of which nothing is known.
	InMachine Location = iota
	// InHypervisor is the API of a platform that cannot switch off a virtual machine whose hypervisor is dead.
	InHypervisor
	// Apart is a switched outlet or the API of a cloud. It outlives the host.
	Apart
)

// IfDark returns the forecast if the host dies together with its BMC or hypervisor. For a pod that stays held, it has the step that
// would change that.
func (h Host) IfDark(p Pod) Result {
	r := h.After(Dark, p)
	if r.Outcome != Moves {
		r.Step, r.Remedy = h.stepInTheDark(p, r)
	}
	if r.Step == UsePlatformHA {
		r.Message += ". It starts again if the platform restarts the node's virtual machine, which Holdfast cannot foresee"
	}
	return r
}

// methodsInTheDark returns the host's methods once it has gone dark.
func (h Host) methodsInTheDark() []Method {
	methods := slices.Clone(h.Methods)
	for i := range methods {
		m := &methods[i]
		switch {
		case m.Detaches != nil && h.hasVirtualDisks():
			m.Detaches, m.Problem = nil, "needs the node's hypervisor to detach a volume"
		case m.Detaches != nil && h.detachNeedsMachine():
			m.Detaches, m.Problem = nil, "may never detach a volume from a dead machine"
		case !m.hasDevice(), m.Location == Apart:
			continue
		case m.Location == InHypervisor:
			m.Problem = "needs the node's hypervisor"
		default:
			m.Problem = "dies with the node"
		}
		m.lost = true
	}
	return methods
}

// drivers returns the CSI drivers of all guarded volumes on the host.
func (h Host) drivers() (drivers []string) {
	for _, p := range h.Pods {
		for _, v := range evidence.VolumesToCut(p.Volumes) {
			if !slices.Contains(drivers, v.Driver) {
				drivers = append(drivers, v.Driver)
			}
		}
	}
	return drivers
}

func (h Host) hasVirtualDisks() bool {
	return slices.ContainsFunc(h.drivers(), byHypervisor)
}

// detachNeedsMachine reports whether the detach of a volume is known to wait for the machine, as that of EBS does.
func (h Host) detachNeedsMachine() bool {
	return slices.ContainsFunc(h.drivers(), func(driver string) bool {
		s := StorageOf(driver)
		return s.WaitsFor == detach && !s.DetachesDarkHost
	})
}

// MayDetach reports whether a forecast depends on the attachments and on the volumes of all pods: a method has no device, or
// adding such a method may be the step for a dark host.
func (h Host) MayDetach() bool { return h.fencesByStorage() || h.couldDetachInTheDark() || h.onlyRBD() }

func (h Host) couldDetachInTheDark() bool {
	drivers := h.drivers()
	return len(drivers) > 0 && !slices.ContainsFunc(drivers, func(d string) bool { return !StorageOf(d).DetachesDarkHost })
}

// The schemes of provider IDs that tell what a machine is. Others, such as k3s, are also used on bare metal.
var (
	clouds      = []string{"aws", "azure", "digitalocean", "gce", "hcloud"}
	hypervisors = []string{"vsphere", "proxmox", "openstack", "kubevirt", "harvester", "ovirt", "nutanix"}
)

func (h Host) providerIsOneOf(schemes []string) bool {
	return slices.Contains(schemes, evidence.Host{ProviderID: h.ProviderID}.Provider())
}

func (h Host) inCloud() bool { return h.providerIsOneOf(clouds) }

// onHypervisor reports whether the host is known to be a virtual machine outside a cloud.
func (h Host) onHypervisor() bool {
	return h.providerIsOneOf(hypervisors) || h.hasVirtualDisks() ||
		slices.ContainsFunc(h.Methods, func(m Method) bool { return m.Location == InHypervisor })
}
