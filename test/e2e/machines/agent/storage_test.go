// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/iscsi"
)

// newISCSIHost returns a host that has logged in to one disk at each of the portals: sda, sdb and so on. A session that
// is cut off blocks its disk for that many seconds, and then takes it offline.
func newISCSIHost(t *testing.T, blockedSeconds int, portals ...string) *host {
	t.Helper()
	h := newHost(t)
	server := iscsi.Server{Dir: h.Dir}
	h.net.start(io.Discard, server.Command())
	disk := filepath.Join(h.Dir, "lun")
	h.must(errors.Join(os.WriteFile(disk, nil, 0o600), os.Truncate(disk, 32<<20)))
	target, err := server.Export(h.ctx(), disk)
	h.must(err)
	for i, address := range portals {
		h.run(fmt.Sprintf(`node="iscsiadm --mode node --targetname %s --portal %s"
			$node --op new
			$node --op update --name node.session.timeo.replacement_timeout --value %d
			$node --login`, target, address, blockedSeconds))
		h.awaitShell(fmt.Sprintf("[ -b /dev/sd%c ]", 'a'+i))
	}
	h.run("udevadm settle")
	h.startAgent()
	return h
}

// useVolume mounts a new ext4 on the device as a pod's volume.
func (h *host) useVolume(device string) {
	h.t.Helper()
	h.run("mkfs.ext4 -q " + device)
	h.mountVolume("iscsi", device)
	h.awaitStorage(wire.Alive)
}

func (h *host) awaitStorage(want wire.Health) {
	h.t.Helper()
	h.awaitFacts("the storage to be "+string(want), func(f wire.Facts) bool { return f.Storage == want })
}

func diskIs(disk, state string) string {
	return fmt.Sprintf("grep -x %s /sys/block/%s/device/state", state, disk)
}

// Nobody writes, so the counters of these disks show nothing.
func TestStorageIsDeadWhileItsDiskIsCutOff(t *testing.T) {
	t.Parallel()
	for state, blockedSeconds := range map[string]int{"blocked": 3600, "transport-offline": 1} {
		t.Run(state, func(t *testing.T) {
			h := newISCSIHost(t, blockedSeconds, portal)
			h.useVolume("/dev/sda")
			h.must(h.net.cut(portal))
			h.awaitShell(diskIs("sda", state))
			h.awaitStorage(wire.Dead)
			h.must(h.net.heal(portal))
			h.awaitStorage(wire.Alive)
		})
	}
}

func TestStorageIsDeadAboveAnOfflineDisk(t *testing.T) {
	t.Parallel()
	for says, c := range map[string]struct{ create, device string }{
		"a partition":      {"addpart /dev/sda 1 2048 32768", "/dev/sda1"},
		"a logical volume": {"dmsetup create data --table '0 32768 linear /dev/sda 0'", "/dev/mapper/data"},
	} {
		t.Run(says, func(t *testing.T) {
			h := newISCSIHost(t, 3600, portal)
			h.run(c.create)
			h.useVolume(c.device)
			h.run("echo offline >/sys/block/sda/device/state")
			h.awaitStorage(wire.Dead)
		})
	}
}

func TestMultipathNeedsOnePath(t *testing.T) {
	h := newISCSIHost(t, 3600, portal, secondPortal)
	h.run("modprobe -a dm-multipath dm-service-time; multipath -a /dev/sda; multipath; udevadm settle; [ -e /sys/block/dm-0/slaves/sdb ]")
	h.useVolume("/dev/dm-0")
	h.must(errors.Join(h.net.cut(portal), h.net.cut(secondPortal)))
	h.awaitStorage(wire.Dead)
	h.must(h.net.heal(secondPortal))
	h.awaitStorage(wire.Alive)
	h.run("! " + diskIs("sda", "running"))
}
