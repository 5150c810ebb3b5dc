// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package hostinit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	// BPFRoot is the host's own bpffs. What is pinned there ends with the host's power.
	BPFRoot = "/run/lab-bpf"
	// CgroupRoot is the host's own cgroup. Programs that are attached there see only the sockets of its processes. It has
	// to be a mount point, or Cilium mounts the root of the machine's hierarchy on it.
	CgroupRoot = "/run/lab-cgroup"
)

// confineBPF mounts BPFRoot and CgroupRoot, after the kernel's settings were masked.
func confineBPF(c Config) error {
	if err := errors.Join(checkOwnCgroup(c), checkMasks()); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(BPFRoot, 0o700), os.Mkdir(CgroupRoot, 0o700)); err != nil {
		return err
	}
	if err := unix.Mount("bpf", BPFRoot, "bpf", 0, ""); err != nil {
		return fmt.Errorf("mount a bpffs: %w", err)
	}
	return bind(c.Cgroup2, CgroupRoot)
}

func checkOwnCgroup(c Config) error {
	if filepath.Base(c.Cgroup2) != c.Host || !isOn(c.Cgroup2, unix.CGROUP2_SUPER_MAGIC) {
		return fmt.Errorf("%q is not a cgroup2 of %s alone; mount cgroup2 on /sys/fs/cgroup/unified", c.Cgroup2, c.Host)
	}
	return nil
}

func checkMasks() error {
	for name := range kernelSettings {
		if isOn(filepath.Join("/proc/sys", name), unix.PROC_SUPER_MAGIC) {
			return fmt.Errorf("the setting %s is not masked", name)
		}
	}
	return nil
}

// isOn reports whether the path exists on that type of file system.
func isOn(path string, magic int64) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Type == magic
}
