// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// CheckEvery is the time between two regular checks of the devices.
const CheckEvery = 10 * time.Second

// checkDevices does what the controller of FencingProfiles does about false readings. In a check, devices take no time.
func (m *direct) checkDevices() {
	if !m.ChecksDevices || m.Now < m.checkAt || m.Cluster.APISilent || m.Host.Node.Missing {
		return
	}
	m.checkAt = m.Now + CheckEvery
	host := m.CurrentHost()
	var found []v1alpha1.ContradictedDevice
	for _, d := range m.Devices {
		if d.Detaches {
			continue
		}
		_, all := m.device(d.Method, host.BootID)
		before, lease := m.contradicted(d), evidence.Lease{}
		known := journal.FalseOff(before, host.BootID, m.Moment())
		if m.Host.Node.Ready == evidence.ReadyTrue && all.InDoubt(known, m.now()) {
			lease = m.glance(live).Lease
		}
		all.last = m.ask(d)
		all.Add(all.last)
		if entry := journal.Contradicted(all.Check(known, lease), host, d.Method, before, m.Moment()); entry != nil {
			found = append(found, *entry)
		}
	}
	m.Contradicted = found
}

func (m *direct) contradicted(d *world.Device) *v1alpha1.ContradictedDevice {
	for _, c := range m.Contradicted {
		if c.Device == d.Method {
			return &c
		}
	}
	return nil
}
