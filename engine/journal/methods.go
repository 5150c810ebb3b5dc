// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// DefaultSettle is the default of a method's settleSeconds.
const DefaultSettle = 20 * time.Second

// DetachAddress stands in the journal where the address of a device would. So a command to detach never counts for a device
// that later gets the method's name.
const DetachAddress = "the CSI drivers"

// BlocklistAddress is the same for a command to ban the host.
const BlocklistAddress = "Ceph's blocklist"

// Method is a fencing method as the host's profile has it now.
type Method struct {
	Name string
	// Address is that of its device for the machine of the incident. It is empty if it has none.
	Address string
	// Settle is how long an accepted Off command may take to have its effect.
	Settle time.Duration
}

// Methods are those of one host.
type Methods []Method

// Named returns a method. One that has left the profile has no address.
func (all Methods) Named(name string) Method {
	if m := find(all, func(m *Method) bool { return m.Name == name }); m != nil {
		return *m
	}
	return Method{Name: name, Settle: DefaultSettle}
}

// methodOf returns the method that an attempt counts for: the one that now reaches the device that was commanded.
// If the profile has another device for the method, and no method for the device, it returns a name of its own. No new
// reading can then close the attempt or use it as proof. A distrusted method keeps its name.
func (j *Journal) methodOf(a v1alpha1.Attempt, methods Methods) string {
	address := methods.Named(a.Method).Address
	if a.Device == "" || address == a.Device || slices.Contains(j.status.Distrusted, a.Method) {
		return a.Method
	}
	if renamed := find(methods, func(m *Method) bool { return m.Address == a.Device }); renamed != nil {
		return renamed.Name
	}
	if address == "" {
		return a.Method
	}
	return methodAtDevice(a)
}

// distrusted returns the distrusted methods, and the methods that now reach a device that was distrusted under another
// name.
func (j *Journal) distrusted(methods Methods) []string {
	named := j.status.Distrusted
	out := slices.Clone(named)
	for _, m := range methods {
		lied := func(a v1alpha1.Attempt) bool {
			return a.Device == m.Address && (slices.Contains(named, a.Method) || slices.Contains(named, methodAtDevice(a)))
		}
		if len(named) > 0 && m.Address != "" && !slices.Contains(out, m.Name) && slices.ContainsFunc(j.status.Attempts, lied) {
			out = append(out, m.Name)
		}
	}
	return out
}

func methodAtDevice(a v1alpha1.Attempt) string { return a.Method + " at " + a.Device }
