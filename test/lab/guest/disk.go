// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package guest runs virtual machines with Debian's kernel and systemd, under QEMU's software emulation. It needs root.
// docs/contributing/lab.md describes the tests that use it.
package guest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/debianroot"
)

// installation makes the root that all guests begin with. Under emulation, a boot takes longer with each driver in the
// initrd and with each unit, so it has few of both.
var installation = []string{
	`mkdir -p /etc/initramfs-tools/conf.d && echo MODULES=list >/etc/initramfs-tools/conf.d/guest`,
	`apt-get install --yes --no-install-recommends systemd-sysv dbus udev kmod iproute2 procps e2fsprogs libseccomp2 nftables ` +
		`qemu-guest-agent initramfs-tools zstd`,
	`printf '%s\n' virtio_pci virtio_blk ext4 crc32c_generic >>/etc/initramfs-tools/modules`,
	`apt-get install --yes --no-install-recommends linux-image-amd64`,
	`cp -L /vmlinuz /boot/kernel && cp -L /initrd.img /boot/initrd`, // before the next packages add themselves to the initrd
	`apt-get install --yes --no-install-recommends open-iscsi multipath-tools ceph-common`,
	`systemctl mask multipathd.service multipathd.socket getty.target timers.target e2scrub_reap.service rbdmap.service`,
	`apt-get clean && cd /usr/lib/modules/*/kernel && rm -r sound drivers/gpu drivers/media drivers/net/wireless drivers/net/ethernet`,
}

// Guest is a virtual machine.
type Guest struct {
	// Dir has its disk, its sockets and the output of its console. The paths of sockets must be short.
	Dir string
	// Disk is the directory of the guest whose disk and kernel it uses. If that is another guest, its writes are
	// discarded when it ends.
	Disk string
}

// New returns a guest with a disk of its own.
func New(dir string) Guest { return Guest{Dir: dir, Disk: dir} }

// Setup is what a guest's disk has besides Debian. Maps have absolute paths in the guest as keys.
type Setup struct {
	Name string
	// Network has commands of ip(8) that configure eth0.
	Network []string
	// Files has the contents of files. Copies has the paths of files or directories of this machine.
	Files, Copies map[string]string
	// Units has the texts of systemd's units by their names. All are started at boot.
	Units map[string]string
}

const networkUnit = `[Unit]
DefaultDependencies=no
Requires=sys-subsystem-net-devices-eth0.device
After=sys-subsystem-net-devices-eth0.device
Before=network.target
Wants=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip -batch /etc/network.batch
`

// Install writes the guest's disk. The first time, it installs Debian into Holdfast's cache, which takes minutes.
func (g Guest) Install(ctx context.Context, s Setup) error {
	if runtime.GOARCH != "amd64" {
		return errors.New("guests are x86 machines that run this machine's programs: use an x86 machine")
	}
	debian, err := debianroot.Ensure(ctx, "guest", "bookworm", installation)
	if err != nil {
		return err
	}
	root := filepath.Join(g.Dir, "root")
	defer os.RemoveAll(root)
	if err := copyTree(ctx, debian, root); err != nil {
		return err
	}
	if err := s.write(ctx, root); err != nil {
		return err
	}
	if err := run(ctx, "mv", root+"/boot/kernel", root+"/boot/initrd", g.Dir); err != nil {
		return err
	}
	return run(ctx, "mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", root, filepath.Join(g.Dir, "disk"), "4G")
}

func (s Setup) write(ctx context.Context, root string) error {
	failures := []error{
		writeFile(root, "/etc/hostname", s.Name+"\n"),
		writeFile(root, "/etc/hosts", "127.0.0.1 localhost "+s.Name+"\n"),
		writeFile(root, "/etc/resolv.conf", ""),
		// An iSCSI target ends the session of an initiator when another logs in under its name.
		writeFile(root, "/etc/iscsi/initiatorname.iscsi", "InitiatorName=iqn.2026-01.dev.holdfast:"+s.Name+"\n"),
		writeFile(root, "/etc/network.batch", "link set eth0 up\n"+strings.Join(s.Network, "\n")+"\n"),
		// The guest agent logs every question, and ignores SIGTERM while nobody reads its answer.
		writeFile(root, "/etc/systemd/system/qemu-guest-agent.service.d/lab.conf", "[Service]\nLogLevelMax=warning\nKillSignal=SIGKILL\n"),
		// On a busy machine, udev may need more than systemd's 90 s to announce eth0.
		writeFile(root, "/etc/systemd/system.conf.d/devices.conf", "[Manager]\nDefaultDeviceTimeoutSec=infinity\n"),
		writeUnit(root, "network.service", networkUnit),
	}
	for path, source := range s.Copies {
		failures = append(failures, copyTree(ctx, source, filepath.Join(root, path)))
	}
	for path, text := range s.Files {
		failures = append(failures, writeFile(root, path, text))
	}
	for name, text := range s.Units {
		failures = append(failures, writeUnit(root, name, text))
	}
	return errors.Join(failures...)
}

// writeUnit installs a unit where packages do, so that it can be masked.
func writeUnit(root, name, text string) error {
	const units = "/usr/lib/systemd/system/"
	return errors.Join(writeFile(root, units+name, text), os.Symlink("../"+name, root+units+"multi-user.target.wants/"+name))
}

// writeFile makes scripts executable.
func writeFile(root, path, text string) error {
	mode := os.FileMode(0o644)
	if strings.HasPrefix(text, "#!") {
		mode = 0o755
	}
	path = filepath.Join(root, path)
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), mode))
}

// copyTree copies a file or a directory. It follows from if that is a link, and no link below it.
func copyTree(ctx context.Context, from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return run(ctx, "cp", "--archive", "-H", "--reflink=auto", "--no-target-directory", from, to)
}

func run(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}
