// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Errors of clouds and hypervisors. Each is a reason of the condition FencingReady.
var (
	ErrMachineUnknown  = errors.New("the driver cannot tell the node's machine")
	ErrCannotSwitchOff = errors.New("the machine can be read, but not switched off")
)

// isPlatform reports whether the driver of this name is a fencing.Platform. The rules of DeviceMethod have the same names.
func isPlatform(driver string) bool {
	return slices.Contains([]string{"ec2", "proxmox", "vsphere"}, driver)
}

// machineName tells a Node's machine from the others at the address of their platform.
func machineName(node *corev1.Node) string {
	return foreign.ID(cmp.Or(nodeField("spec.providerID.last", node), node.Status.NodeInfo.SystemUUID, node.Name), maxNodeField)
}

// NodeOf returns the Node as it was for the host's machine. A replacement may have taken its name since, and the devices of
// an incident must not follow. The result shares the Node's maps and slices.
func NodeOf(node *corev1.Node, host evidence.Host) *corev1.Node {
	if node == nil {
		return nil
	}
	out := *node
	out.Spec.ProviderID = cmp.Or(host.ProviderID, node.Spec.ProviderID)
	out.Status.NodeInfo.SystemUUID = cmp.Or(host.SystemUUID, node.Status.NodeInfo.SystemUUID)
	return &out
}

// findMachine has the device of a platform expect the machine that its driver finds for the host.
func (d *Device) findMachine(platform fencing.Platform, host evidence.Host) error {
	d.onPlatform, d.addressOnly, d.verified = true, false, false // a platform always names its machine
	d.target.Identity, d.target.ProviderID = d.SystemUUID, host.ProviderID
	machine, err := platform.Machine(d.target)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMachineUnknown, err)
	}
	d.byProviderID, d.SystemUUID = fencing.SameMachine(machine, d.SystemUUID) != nil, machine
	if d.byProviderID && d.sharedWith != "" {
		return fmt.Errorf("%w: spec.providerID of Node %s names machine %s, and so does that of %s: delete the Node that is no longer used",
			ErrIdentityShared, d.target.Node, machine, d.sharedWith)
	}
	return nil
}

// destroys reports whether an Off command destroys the machine.
func (d Device) destroys() bool {
	driver, can := d.driver.(fencing.Destroyer)
	return can && driver.Destroys(d.target) || slices.ContainsFunc(d.parts, Device.destroys)
}

// Erases names the data that an Off command erases. It is empty if there is none.
func (d Device) Erases() (what string) {
	if driver, can := d.driver.(fencing.Eraser); can {
		what = driver.Erases(d.target)
	}
	for _, part := range d.parts {
		what = cmp.Or(what, part.Erases())
	}
	return what
}

// reboots reports whether a reboot can take the place of such a command.
func (d Device) reboots() bool {
	_, can := d.driver.(fencing.Rebooter)
	return can && d.Erases() != ""
}

// whyNotSwitchedOff words what a platform's CheckRights has found.
func whyNotSwitchedOff(err error) error {
	found := strings.Replace(err.Error(), fencing.ErrDenied.Error()+": ", "", 1) // they are good enough to read
	return fmt.Errorf("%w, so its pods move only if the platform says that it is gone: %s", ErrCannotSwitchOff, found)
}
