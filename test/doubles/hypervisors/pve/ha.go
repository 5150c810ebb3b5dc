// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package pve

import "testing"

// HAState is the state in which the HA manager has a VM.
type HAState string

// The states that differ for a stop. In HAFrozen, as during a reboot of the VM's host, it is accepted and dropped.
const (
	HAStarted HAState = "started"
	HAStopped HAState = "stopped"
	HAFrozen  HAState = "freeze"
	HAError   HAState = "error"
)

// HA is what the HA manager knows of a VM. A command changes nothing until [VM.RunHA], for which the real one takes up to 20 s.
type HA struct {
	State                   HAState
	stopQueued, startWanted bool
}

// request takes a command, and returns the status of its task.
func (ha *HA) request(start bool) string {
	switch {
	case ha.State == HAError:
		return "command 'ha-manager' failed: exit code 255"
	case start:
		ha.startWanted = true
	default:
		ha.stopQueued = true
	}
	return "OK"
}

// RunHA is a round of the HA manager. A queued stop becomes the wanted state even if nothing runs, and outweighs a start that has come
// since. If the VM's lock refuses the stop, the manager gives the VM up.
func (vm *VM) RunHA(t testing.TB) {
	on, err := vm.SeemsOn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var state HAState
	vm.cluster.Change(func() {
		switch ha := vm.HA; {
		case ha.State == HAFrozen:
		case ha.stopQueued && on && vm.Lock != "":
			ha.State = HAError
		case ha.stopQueued:
			ha.State = HAStopped
		case ha.startWanted:
			ha.State = HAStarted
		}
		state = vm.HA.State
		*vm.HA = HA{State: state}
	})
	if state == HAStarted || state == HAStopped {
		vm.SetOn(t, state == HAStarted)
	}
}
