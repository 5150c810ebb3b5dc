// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import "time"

// This file has the commands of a drill. The node is drained and shuts itself down. Only a device that has turned off with it is
// commanded, so a wrong address in a FencingProfile cannot power off another machine.

// silentWhenOff is the time of two renewals of a kubelet's Lease.
const silentWhenOff = 20 * time.Second

// Drill is all that the permit knows of a drill. The zero value allows nothing.
type Drill struct {
	Node, BootID string
	// Ordered is true while the request or the schedule stands.
	Ordered bool
	// SameBoot is true unless the Node shows another boot than BootID.
	SameBoot bool
	// Drained is true if the Node is cordoned, and its pods and volumes have left.
	Drained bool
	// SilentFor is how long the kubelet has not renewed its Lease.
	SilentFor time.Duration

	OutOfMaintenance, NoIncident, BudgetLeft bool
}

// DrillDevice is the device of one fencing method in a drill.
type DrillDevice struct {
	// Node is the node for which the profile lists it.
	Node, Method string
	// TurnedOff is true if the journal says that it is the drilled node's device.
	TurnedOff bool
	// ReadsOff is true if it reads Off now, and NamesMachine if it reports the drilled machine's identity.
	ReadsOff, NamesMachine bool
}

// ShutDown allows the node's witness agent to shut it down.
func (d Drill) ShutDown() (Shutdown, error) {
	return grant(Shutdown{d.Node, d.BootID}, all(
		need(d.Ordered, "no drill is ordered"),
		need(d.Drained, "the node is not drained"),
		need(d.NoIncident, "an incident is open"),
		need(d.BudgetLeft, "the fence budget leaves no room for a drill"),
		d.inOrderedBoot(),
		d.outOfMaintenance(),
	))
}

// Cut allows an Off command to a device of the silent node. The device reads Off already, or names a machine that hangs in its
// shutdown.
func (d Drill) Cut(device DrillDevice) (Cut, error) {
	return grant(Cut{d.Node, d.BootID, device.Method}, all(
		need(device.Node == d.Node, "the device is listed for another node"),
		need(device.ReadsOff || device.NamesMachine, "the device may power another machine"),
		need(d.SilentFor >= silentWhenOff, "the drilled node still reports"),
		device.turnedOff(),
		d.inOrderedBoot(),
		d.outOfMaintenance(),
	))
}

// PowerOn allows an On command to a device that has turned off in the drill.
func (d Drill) PowerOn(device DrillDevice) (PowerBack, error) {
	return grant(PowerBack{device.Node, device.Method}, all(device.turnedOff(), d.outOfMaintenance()))
}

func (d Drill) inOrderedBoot() error {
	return need(d.SameBoot, "the node has booted since the drill was ordered")
}

func (d Drill) outOfMaintenance() error {
	return need(d.OutOfMaintenance, "the drilled node is in maintenance")
}

func (d DrillDevice) turnedOff() error {
	return need(d.TurnedOff, "the device has not turned off with the node")
}
