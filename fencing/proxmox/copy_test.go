// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/fencing/proxmox"
	h "github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
)

// TestNewLeaderCanTellCopyFromTheHost: the host's VM runs, and has left the token's pool. A stopped copy is still there. A new driver
// remembers nothing, so its reading has to differ from the VM's in what the profile's status keeps.
func TestNewLeaderCanTellCopyFromTheHost(t *testing.T) {
	w := start(t, byUUID)
	own, err := w.driver.Observe(h.Within(t), w.target)
	if err != nil {
		t.Fatal(err)
	}
	w.AddVM(200, machineA, nil).SetOn(t, false)
	w.Change(func() { w.vm.Hidden = true })
	if copied, err := proxmox.New().Observe(h.Within(t), w.target); err != nil || copied.Account == own.Account {
		t.Errorf("nothing tells the copy from the host's VM: %+v, %v", copied, err)
	}
}
