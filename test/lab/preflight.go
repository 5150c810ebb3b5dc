// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/cgroup"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// requiredPrograms are the machine's programs that the lab runs, with their Debian packages.
var requiredPrograms = []struct{ program, debian string }{
	{"nsenter", "util-linux"},
	{"mount", "mount"},
	{"nft", "nftables"},
	{"ipmi_sim", "openipmi"},
	{"gcc", "gcc"},
	{"pkg-config", "pkg-config"},
}

// maxSocketPath is the maximum length of a unix socket's path, minus the part that the lab appends to its directory.
const maxSocketPath = 107 - len("/hosts/host-50/init.sock")

// preflight returns an error with the remedy if a lab cannot run on this machine.
func preflight(ctx context.Context, o Options) error {
	if err := findGo(ctx, o.Root); err != nil {
		return err
	}
	var missing []string
	for _, need := range requiredPrograms {
		if _, err := exec.LookPath(need.program); err != nil {
			missing = append(missing, need.debian)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("missing Debian packages: %s; `sudo make deps` installs them", strings.Join(missing, ", "))
	}
	if err := checkKernel(); err != nil {
		return err
	}
	if _, err := os.Stat("/proc/net/if_inet6"); err != nil && (o.Site == HardenedSite || o.DualStack) {
		return errors.New("this kernel has no IPv6, which a hardened site and dual stack need; use --site plain without --dual-stack")
	}
	if _, err := os.Stat("/etc/machine-id"); err != nil {
		return errors.New("/etc/machine-id does not exist, so hosts cannot replace it; `systemd-machine-id-setup` or `touch /etc/machine-id` makes it")
	}
	return checkStateDir(filepath.Join(Home(), o.Name))
}

// findGo puts a go command that can build the components into this process's PATH, from which sudo has removed it.
func findGo(ctx context.Context, root string) error {
	find := exec.CommandContext(ctx, "sh", "-c", "hack/find-go test/lab/components/*/go.mod")
	var complaint strings.Builder
	find.Dir, find.Stderr = root, &complaint
	text, err := find.Output()
	if err != nil {
		return errors.New(cmp.Or(strings.TrimSpace(complaint.String()), "hack/find-go: "+err.Error()))
	}
	dir := strings.TrimSpace(string(text))
	if found, err := exec.LookPath("go"); err == nil && filepath.Dir(found) == dir {
		return nil
	}
	return os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func checkKernel() error {
	for _, need := range []struct{ path, what string }{
		{"/proc/self/ns/net", "network namespaces (CONFIG_NET_NS)"},
		{"/proc/self/ns/pid", "PID namespaces (CONFIG_PID_NS)"},
		{"/dev/fuse", "FUSE (CONFIG_FUSE_FS; `modprobe fuse`)"},
	} {
		if _, err := os.Stat(need.path); err != nil {
			return fmt.Errorf("this kernel lacks %s", need.what)
		}
	}
	tree, err := cgroup.Detect()
	if err != nil {
		return err
	}
	if missing := tree.Missing("cpu", "cpuset", "memory", "pids", "freezer"); len(missing) > 0 {
		return fmt.Errorf("this machine offers no cgroup controller %s; mount them below /sys/fs/cgroup", strings.Join(missing, ", "))
	}
	return nil
}

// checkStateDir checks that hosts can see the lab's directory, and that its path is short enough for sockets.
func checkStateDir(dir string) error {
	if !filepath.IsAbs(dir) {
		return fmt.Errorf("HOLDFAST_LAB_HOME %q: use an absolute path", Home())
	}
	for _, hidden := range hostinit.PrivateDirs {
		if strings.HasPrefix(dir, hidden+"/") {
			return fmt.Errorf("HOLDFAST_LAB_HOME %q: hosts have a %s of their own; use a directory elsewhere", Home(), hidden)
		}
	}
	if len(dir) > maxSocketPath {
		return fmt.Errorf("HOLDFAST_LAB_HOME %q: the path is too long for sockets; use one of at most %d characters with the lab's name", Home(), maxSocketPath)
	}
	return nil
}

// neededInotify is the number of inotify instances for all hosts together. Every kubelet, containerd and API server
// watches files, and the kernel has one limit per user.
const neededInotify = 8192

// increaseInotifyLimit raises the kernel's limit of inotify instances. It is the only setting of the machine that a lab
// changes permanently.
func increaseInotifyLimit() (raised bool, err error) {
	const setting = "/proc/sys/fs/inotify/max_user_instances"
	text, err := os.ReadFile(setting)
	if err != nil {
		return false, err
	}
	var now int
	if _, err := fmt.Sscan(string(text), &now); err != nil {
		return false, fmt.Errorf("%s: %w", setting, err)
	}
	if now >= neededInotify {
		return false, nil
	}
	return true, os.WriteFile(setting, []byte(fmt.Sprint(neededInotify)), 0)
}
