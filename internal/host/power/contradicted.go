// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// This file keeps what the regular checks have found against a device, in the status of its FencingProfile.

func contradictedIn(status *v1alpha1.FencingProfileStatus, node, address string) *v1alpha1.ContradictedDevice {
	for i := range status.Contradicted {
		if c := &status.Contradicted[i]; c.NodeName == node && c.Device == address {
			return c
		}
	}
	return nil
}

func (d *Devices) now() journal.Moment {
	return journal.Moment{Instant: d.Clock.Instant(), Wall: d.Clock.Now()}
}

// InDoubt reports whether the next check of the device needs the kubelet's Lease.
func (d *Devices) InDoubt(dev Device) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.record(dev).readings.InDoubt(dev.falseOff, d.Clock.Instant())
}

// Contradicted returns the device's entry for the profile's status after a check, or nil if it gets none.
func (d *Devices) Contradicted(dev Device, c Check) *v1alpha1.ContradictedDevice {
	if dev.Err != nil {
		return dev.contradicted
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	found := d.record(dev).readings.Check(dev.falseOff, c.Lease)
	return journal.Contradicted(found, evidence.Host{Node: dev.target.Node, BootID: dev.bootID}, dev.Address(), dev.contradicted, d.now())
}

// whyContradicted returns the message of the reason DeviceReadsOff.
func whyContradicted(c *v1alpha1.ContradictedDevice) string {
	if c.LastOffAt != nil {
		return "the device at " + c.Device + " reads On again, but has read Off while the node ran: it counts again at " +
			c.LastOffAt.Add(evidence.FalseOffCountsFor).UTC().Format(time.RFC3339) + ", or when the node has rebooted"
	}
	return "the device at " + c.Device + " has read Off while the node runs, so it is another machine's or broken, and proves nothing: " +
		"repair it, or correct its address or plug in the FencingProfile"
}
