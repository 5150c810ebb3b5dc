// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/cgroup"
)

// leftovers are all processes, mounts and other objects on the machine that belong to one lab.
type leftovers struct {
	directory  []string
	namespaces []string
	mounts     []string
	cgroups    []string
	processes  []string
}

func (c leftovers) empty() bool {
	return len(c.directory)+len(c.namespaces)+len(c.mounts)+len(c.cgroups)+len(c.processes) == 0
}

// leakChecker finds a lab's objects by the state of the kernel, and not by the lab's records.
type leakChecker struct {
	name string
	// networks are the inodes of the lab's network namespaces. They exist as long as anything uses them.
	networks map[uint64]bool
}

// recordNamespaces records the lab's network namespaces. It is called while the lab has them.
func (c *leakChecker) recordNamespaces() {
	paths, _ := filepath.Glob("/run/netns/" + c.name + "-*")
	for _, path := range paths {
		var stat unix.Stat_t
		if unix.Stat(path, &stat) == nil {
			c.networks[stat.Ino] = true
		}
	}
}

func newLeakChecker(name string) *leakChecker {
	return &leakChecker{name: name, networks: map[uint64]bool{}}
}

func (c *leakChecker) find(t *testing.T) leftovers {
	t.Helper()
	var found leftovers
	dir := filepath.Join(Home(), c.name)
	if _, err := os.Stat(dir); err == nil {
		found.directory = []string{dir}
	}
	found.namespaces, _ = filepath.Glob("/run/netns/" + c.name + "-*")
	tree, err := cgroup.Detect()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range tree.Paths("holdfast-lab/" + c.name) {
		if _, err := os.Stat(path); err == nil {
			found.cgroups = append(found.cgroups, path)
		}
	}
	processes, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	for _, process := range processes {
		if why := c.ownedBecause(process, dir); why != "" {
			found.processes = append(found.processes, process+": "+why)
		}
		found.mounts = append(found.mounts, c.mountsOf(process, dir)...)
	}
	slices.Sort(found.mounts)
	found.mounts = slices.Compact(found.mounts)
	return found
}

// ownedBecause returns the reason why a process belongs to the lab. This test's own process does not.
func (c *leakChecker) ownedBecause(process, dir string) string {
	if process == fmt.Sprintf("/proc/%d", os.Getpid()) {
		return ""
	}
	stat, err := os.ReadFile(process + "/stat")
	if err != nil || strings.Contains(string(stat), ") Z ") {
		return ""
	}
	groups, _ := os.ReadFile(process + "/cgroup")
	if strings.Contains(string(groups), "/holdfast-lab/"+c.name+"/") {
		return "cgroup"
	}
	arguments, _ := os.ReadFile(process + "/cmdline")
	if strings.Contains(string(arguments), dir+"/") {
		return strings.ReplaceAll(string(arguments), "\x00", " ")
	}
	var ns unix.Stat_t
	if unix.Stat(process+"/ns/net", &ns) == nil && c.networks[ns.Ino] {
		return "network namespace"
	}
	return ""
}

// mountsOf returns the lab's mounts in the mount namespaces of all processes, including other labs' hosts.
func (c *leakChecker) mountsOf(process, dir string) []string {
	text, _ := os.ReadFile(process + "/mountinfo")
	var found []string
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		var inode uint64
		_, scanErr := fmt.Sscanf(fields[3], "net:[%d]", &inode)
		if (scanErr == nil && c.networks[inode]) || strings.HasPrefix(fields[4], dir+"/") {
			found = append(found, fields[3]+" on "+fields[4])
		}
	}
	return found
}

// awaitNothingLeft fails the test unless all objects of the lab disappear. The kernel removes namespaces shortly after
// their last process.
func (c *leakChecker) awaitNothingLeft(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var last leftovers
	err := await.Until(ctx, "nothing to be left of lab "+c.name, func() (bool, error) {
		last = c.find(t)
		return last.empty(), nil
	})
	if err != nil {
		t.Fatalf("%v; left: %+v", err, last)
	}
}
