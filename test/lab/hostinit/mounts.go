// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package hostinit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// PrivateDirs are the machine's directories that a host replaces by its own. Files of the machine that a host needs
// (the lab's state, the component cache) must not be below them.
var PrivateDirs = []string{"/run", "/var/lib", "/var/log"}

// ownConfig are directories of the machine's configuration to which a host's programs write: a kubelet the maximum
// delay of shutdowns, and kube-router the name of a routing table. Hosts have their own, which are empty.
var ownConfig = []string{"/etc/systemd", "/etc/iproute2"}

// kernelSettings are settings of the shared kernel that a kubelet or Cilium wants to change. The host has files with
// the wanted values, and the machine's settings stay unchanged. Cilium's further global settings, such as
// net.core.bpf_jit_enable, do not exist in a host's network namespace.
var kernelSettings = map[string]string{
	"vm/overcommit_memory":             "1",
	"vm/panic_on_oom":                  "0",
	"kernel/panic":                     "10",
	"kernel/panic_on_oops":             "1",
	"kernel/keys/root_maxkeys":         "1000000",
	"kernel/keys/root_maxbytes":        "25000000",
	"kernel/timer_migration":           "0",
	"kernel/unprivileged_bpf_disabled": "1", // only a reboot undoes this value
}

// mountAll converts the machine's mounts, which a new mount namespace starts with, into the host's.
func mountAll(c Config) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("mount /run: %w", err)
	}
	for _, dir := range ownConfig {
		if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("mount %s: %w", dir, err)
		}
	}
	for _, dir := range []string{"/var/lib", "/var/log"} {
		if err := bind(filepath.Join(c.Disk, dir), dir); err != nil {
			return err
		}
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	if err := hideWatchdogs(); err != nil {
		return err
	}
	if err := mountIdentity(c); err != nil {
		return err
	}
	if err := mountKernelSettings(); err != nil {
		return err
	}
	if slices.ContainsFunc(c.Services, func(s Service) bool { return s.LoadsBPF }) {
		if err := confineBPF(c); err != nil {
			return fmt.Errorf("the host does not boot, because its BPF programs would change the whole machine: %w", err)
		}
	}
	// Volumes have to propagate from the host into containers.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""); err != nil {
		return fmt.Errorf("share mounts inside the host: %w", err)
	}
	return nil
}

// hideWatchdogs keeps a witness agent in a privileged pod from arming the watchdog of the machine that runs the lab.
func hideWatchdogs() error {
	devices, err := filepath.Glob("/dev/watchdog*")
	for _, device := range devices {
		err = errors.Join(err, bind(os.DevNull, device))
	}
	return err
}

func mountIdentity(c Config) error {
	if err := bind(c.MachineIDFile, "/etc/machine-id"); err != nil {
		return err
	}
	// The kubelet prefers the firmware's machine ID to /etc/machine-id.
	const firmware = "/sys/class/dmi/id/product_uuid"
	if _, err := os.Stat(firmware); err == nil {
		if err := bind(c.MachineIDFile, firmware); err != nil {
			return err
		}
	}
	if err := bind(c.BootIDFile, "/proc/sys/kernel/random/boot_id"); err != nil {
		return err
	}
	return unix.Sethostname([]byte(c.Host))
}

func mountKernelSettings() error {
	const dir = "/run/lab-kernel-settings"
	for name, value := range kernelSettings {
		setting := filepath.Join("/proc/sys", name)
		if _, err := os.Stat(setting); err != nil {
			continue // this kernel does not have the file
		}
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(value+"\n"), 0o644); err != nil {
			return err
		}
		if err := bind(file, setting); err != nil {
			return err
		}
	}
	return nil
}

func bind(source, target string) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("bind %s to %s: %w", source, target, err)
	}
	return nil
}
