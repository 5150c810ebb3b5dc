// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

//go:embed manifests/ceph.conf
var cephConfig string

// cephMounter is the process that mounts CephFS for the lab itself.
const cephMounter = "ceph-fuse"

// cephMonitor is where the monitor listens, in msgr2.
const cephMonitor = arrayAddress + ":3300"

// CephID returns the fsid of the lab's Ceph.
func (l *Lab) CephID() string { return l.state.CephID }

func (l *Lab) cephConf() string { return l.path("ceph", "ceph.conf") }

// startCeph starts a monitor, an OSD in memory and an MDS at the array's address, and returns once CephFS is mounted.
func (l *Lab) startCeph(ctx context.Context) error {
	for _, dir := range []string{"mon", "osd", "mds", "fs"} {
		if err := os.MkdirAll(l.path("ceph", dir), 0o755); err != nil {
			return err
		}
	}
	id, monitors := l.CephID(), l.path("ceph", "monmap")
	if err := os.WriteFile(l.cephConf(), fmt.Appendf(nil, cephConfig, id, arrayAddress, l.path("ceph"), l.path("logs")), 0o644); err != nil {
		return err
	}
	if err := l.writeKeyring(ctx); err != nil {
		return err
	}
	for _, step := range []struct {
		daemon bool
		args   []string
	}{
		{false, []string{"monmaptool", "--create", "--fsid", id, "--addv", "a", "[v2:" + cephMonitor + "]", monitors}},
		{false, []string{"ceph-mon", "-i", "a", "--mkfs", "--monmap", monitors}},
		{true, []string{"ceph-mon", "-f", "-i", "a", "--public-addr", "v2:" + cephMonitor}},
		{false, []string{"ceph", "osd", "create"}},
		{false, []string{"ceph-osd", "-i", "0", "--mkfs"}},
		{true, []string{"ceph-osd", "-f", "-i", "0"}},
		{false, []string{"ceph", "osd", "pool", "create", "meta", "8"}},
		{false, []string{"ceph", "osd", "pool", "create", "data", "8"}},
		{false, []string{"ceph", "fs", "new", "lab", "meta", "data"}},
		{true, []string{"ceph-mds", "-f", "-i", "a"}},
	} {
		var err error
		if step.daemon {
			_, err = l.Spawn(ctx, Process{Name: step.args[0], NetNS: l.NetNS(arrayNS), Cgroup: l.cgroupName("control"), Args: append(step.args, "--conf", l.cephConf())})
		} else {
			_, err = l.runCeph(ctx, step.args[0], step.args[1:]...)
		}
		if err != nil {
			return err
		}
	}
	if l.has(RBDClass) {
		if _, err := l.Ceph(ctx, "osd", "pool", "create", rbdPool, "8"); err != nil {
			return err
		}
	}
	return l.mountCeph(ctx)
}

// mountCeph mounts CephFS in a mount namespace of its own, so that the mount ends with its process.
func (l *Lab) mountCeph(ctx context.Context) error {
	err := await.Every(ctx, time.Second, "Ceph's MDS", func() (bool, error) {
		state, err := l.Ceph(ctx, "mds", "stat")
		return strings.Contains(state, "up:active"), err
	})
	if err != nil {
		return err
	}
	id, err := l.Spawn(ctx, Process{Name: cephMounter, NetNS: l.NetNS(arrayNS), Cgroup: l.cgroupName("control"),
		Args: []string{"unshare", "--mount", "ceph-fuse", "-f", "--conf", l.cephConf(), l.path("ceph", "fs")}})
	if err != nil {
		return err
	}
	return untilAPI(ctx, "CephFS to be mounted", func() (bool, error) {
		if !id.Alive() {
			return false, fmt.Errorf("%s ended:\n%s", cephMounter, tail(l.logPath(cephMounter)))
		}
		root, err := l.cephPath("")
		var stat unix.Statfs_t
		return err == nil && unix.Statfs(root, &stat) == nil && stat.Type == unix.FUSE_SUPER_MAGIC, err
	})
}

// Ceph runs the command ceph as the administrator, and returns its output.
func (l *Lab) Ceph(ctx context.Context, args ...string) (string, error) {
	if err := l.checkClass(CephClass); err != nil {
		return "", err
	}
	return l.runCeph(ctx, "ceph", args...)
}

func (l *Lab) runCeph(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + l.NetNS(arrayNS), program}, args...)...)
	cmd.Env = []string{"PATH=" + l.searchPath(), "CEPH_CONF=" + l.cephConf()}
	text, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, text)
	}
	return string(text), nil
}

// cephObjectBytes is the size of the objects into which CephFS cuts a file.
const cephObjectBytes = 4 << 20

// CopyFromCeph copies a file without holes from a volume of the class ceph to a path on this machine. It reads what the
// OSD has, because ceph-fuse sometimes returns zeros for a file to which another client is appending.
func (l *Lab) CopyFromCeph(ctx context.Context, volume, file, to string) error {
	dir, err := l.cephPath(volume)
	if err != nil {
		return err
	}
	var stat unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, file), &stat); err != nil {
		return fmt.Errorf("%s of volume %s: %w", file, volume, err)
	}
	var content []byte
	for n := int64(0); n*cephObjectBytes < stat.Size; n++ {
		if _, err := l.runCeph(ctx, "rados", "--pool", "data", "get", fmt.Sprintf("%x.%08x", stat.Ino, n), to); err != nil {
			return err
		}
		object, err := os.ReadFile(to)
		if err != nil {
			return err
		}
		content = append(content, object...)
	}
	return os.WriteFile(to, content, 0o644)
}

// cephPath returns the path on this machine of a volume of the class ceph. Its client is the lab's own, at the array's
// address. Like every client, it waits for a lost host that still has a file open.
func (l *Lab) cephPath(volume string) (string, error) {
	id, err := l.Process(cephMounter)
	if err != nil {
		return "", err
	}
	return filepath.Join(fmt.Sprintf("/proc/%d/root", id.PID), l.path("ceph", "fs", volume)), nil
}

// createCephVolume creates a directory to which any user of a pod may write.
func (l *Lab) createCephVolume(name string) error {
	if name != filepath.Base(name) || !filepath.IsLocal(name) {
		return fmt.Errorf("volume %q: use a name without slashes", name)
	}
	dir, err := l.cephPath(name)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	return os.Chmod(dir, 0o777)
}
