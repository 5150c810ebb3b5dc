// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package guest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

const (
	// Tap is the link that is the other end of the guest's eth0. It must exist in QEMU's network namespace.
	Tap = "tap0"
	// WatchdogDevice and WatchdogIdentity are those of the chipset's watchdog.
	WatchdogDevice   = "/dev/watchdog0"
	WatchdogIdentity = "iTCO_wdt"
)

// kernelArgs turn off what is slow under emulation.
const kernelArgs = "root=/dev/vda rw console=ttyS0 quiet systemd.show_status=1 net.ifnames=0 " +
	"mitigations=off norandmaps nokaslr init_on_alloc=0 cryptomgr.notests audit=0 no_timer_check"

// Command returns the command that boots the guest. id has the 32 hexadecimal digits of its system UUID. The process
// lasts through reboots, and ends when the guest switches itself off.
func (g Guest) Command(id string) []string {
	disk := "if=virtio,format=raw,cache=unsafe,file=" + filepath.Join(g.Disk, "disk")
	if g.Disk != g.Dir {
		disk += ",snapshot=on"
	}
	return []string{
		"qemu-system-x86_64", "-accel", "tcg", "-nodefaults", "-display", "none", "-m", "2048",
		// The agent refuses the watchdog of a machine that admits to be virtual. By default, this watchdog resets nothing.
		"-machine", "q35", "-cpu", "qemu64,-hypervisor", "-global", "ICH9-LPC.noreboot=false",
		"-smbios", "type=1,manufacturer=Holdfast,product=Lab",
		"-uuid", strings.Join([]string{id[:8], id[8:12], id[12:16], id[16:20], id[20:]}, "-"),
		"-kernel", filepath.Join(g.Disk, "kernel"), "-initrd", filepath.Join(g.Disk, "initrd"), "-append", kernelArgs,
		"-drive", disk, "-device", "virtio-rng-pci",
		"-netdev", "tap,id=net,script=no,downscript=no,ifname=" + Tap,
		"-device", fmt.Sprintf("virtio-net-pci,netdev=net,romfile=,mac=52:54:%s:%s:%s:%s", id[:2], id[2:4], id[4:6], id[6:8]),
		"-chardev", "file,id=console,append=on,path=" + g.path(consoleFile), "-serial", "chardev:console",
		"-qmp", "unix:" + g.path(commandSocket) + ",server=on,wait=off",
		"-qmp", "unix:" + g.path(eventSocket) + ",server=on,wait=off",
		"-chardev", "socket,id=shell,server=on,wait=off,path=" + g.path(shellSocket),
		"-device", "virtio-serial-pci", "-device", "virtserialport,chardev=shell,name=org.qemu.guest_agent.0",
	}
}

// Share returns further arguments of Command, which let the guest read a directory of this machine after MountShare. Such a
// guest cannot be saved.
func Share(dir string) []string {
	return []string{"-virtfs", "local,mount_tag=share,security_model=none,readonly=on,path=" + dir}
}

// MountShare is a script that mounts the shared directory at /mnt, unless it is there.
const MountShare = "mountpoint -q /mnt || { modprobe -a 9pnet_virtio 9p; mount -t 9p -o ro,trans=virtio,msize=512000 share /mnt; }"

// Files in a guest's directory. Each socket takes one client at a time.
const (
	consoleFile   = "console.log"
	memoryFile    = "memory"
	commandSocket = "command.sock"
	eventSocket   = "event.sock"
	shellSocket   = "shell.sock"
)

func (g Guest) path(name string) string { return filepath.Join(g.Dir, name) }

// Console returns what the guest has written to its console, in all boots.
func (g Guest) Console() (string, error) {
	text, err := os.ReadFile(g.path(consoleFile))
	return string(text), err
}

// AwaitBoot waits until systemd has started all units, and fails if one of them has failed.
func (g Guest) AwaitBoot(ctx context.Context) error {
	_, err := g.Run(ctx, "systemctl is-system-running --wait || { systemctl --failed; exit 1; }")
	return err
}

// Save stops the guest, and saves its memory. Its process must be ended before another guest uses its disk.
func (g Guest) Save(ctx context.Context) error {
	if err := g.Pause(ctx); err != nil {
		return err
	}
	if err := g.execute(ctx, "migrate", map[string]string{"uri": "exec:cat >" + g.path(memoryFile)}, nil); err != nil {
		return err
	}
	return await.Every(ctx, pollInterval, "the guest's memory to be saved", func() (bool, error) {
		var state struct{ Status string }
		if err := g.execute(ctx, "query-migrate", nil, &state); err != nil {
			return false, err
		}
		if state.Status == "failed" {
			return false, fmt.Errorf("QEMU could not write %s", g.path(memoryFile))
		}
		return state.Status == "completed", nil
	})
}

// RestoreCommand is Command for a guest that goes on where the owner of its disk was saved, after AwaitRestore.
func (g Guest) RestoreCommand(id string) []string {
	return append(g.Command(id), "-incoming", "exec:cat "+filepath.Join(g.Disk, memoryFile))
}

// AwaitRestore waits until the saved memory is read, and lets the guest run with the present time of day.
func (g Guest) AwaitRestore(ctx context.Context) error {
	err := await.Every(ctx, pollInterval, "the guest's memory to be restored", func() (bool, error) {
		var state struct{ Status string }
		err := g.execute(ctx, "query-status", nil, &state)
		return state.Status == "paused", err
	})
	if err != nil {
		return err
	}
	if err := g.Resume(ctx); err != nil {
		return err
	}
	_, err = g.Run(ctx, fmt.Sprintf("date --set=@%d", time.Now().Unix()+1))
	return err
}
