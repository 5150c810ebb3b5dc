// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/debianroot"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// installPrograms fills the lab's bin directory with links to the components and copies of the checkout's programs.
// They are copies so that a later build does not change a running lab.
func (l *Lab) installPrograms(ctx context.Context, o Options) error {
	if packages := l.debianPackages(o); len(packages) > 0 {
		if err := installDebian(ctx, o.Root, packages...); err != nil {
			return err
		}
	}
	specs := o.release.Specs()
	if o.Snapshots {
		specs = append(specs, components.SnapshotSpecs()...)
	}
	if o.AddOns {
		specs = append(specs, components.ProvisionerSpec())
	}
	if l.has(CephClass) {
		specs = append(specs, components.CSIAddonsSpecs()...)
	}
	if l.has(EBSClass) {
		specs = append(specs, components.EBSSpec())
	}
	if l.Site() == KubeadmSite {
		specs = append(specs, components.KubeadmSpec())
	} else if l.compact() {
		specs = append(specs, components.EtcdctlSpec())
	}
	if l.cloud() {
		specs = append(specs, components.CloudSpec())
	}
	if l.kubeRouter() {
		specs = append(specs, components.KubeRouterSpecs()...)
	}
	if l.cilium() {
		specs = append(specs, components.CiliumSpecs()...)
	}
	paths, err := pinned.Ensure(ctx, o.Root, specs, o.Progress)
	if err != nil {
		return err
	}
	maps.Copy(paths, o.release.Programs())
	if l.cilium() {
		paths["clang"] = "/usr/bin/" + ciliumCompiler
	}
	if err := l.linkPrograms(paths); err != nil {
		return err
	}
	if err := build(ctx, o.Root, l.program("pause"), "./test/lab/cmd/pause"); err != nil {
		return err
	}
	if o.Binary != "" {
		err = copyFile(o.Binary, l.program("lab"))
	} else {
		err = build(ctx, o.Root, l.program("lab"), "./test/lab/cmd/lab")
	}
	if err != nil {
		return err
	}
	if err := l.writeAddressPlugin(); err != nil {
		return err
	}
	return l.buildStorage(ctx, o.Root)
}

// debianPackages returns the packages that only some labs need.
func (l *Lab) debianPackages(o Options) (packages []string) {
	if l.has(CephClass) {
		packages = append(packages, "ceph-mon", "ceph-osd", "ceph-mds", "ceph-fuse")
	}
	if l.compact() {
		packages = append(packages, "haproxy")
	}
	if l.cilium() {
		packages = append(packages, ciliumCompiler)
	}
	if l.hasNetworkPlugin() {
		packages = append(packages, "iptables", "ipset", "iproute2")
	}
	if o.Guests > 0 {
		packages = append(packages, "debootstrap", "qemu-system-x86", "e2fsprogs")
	}
	return packages
}

// installDebian installs Debian's packages, if they are missing.
func installDebian(ctx context.Context, root string, packages ...string) error {
	if text, err := exec.CommandContext(ctx, filepath.Join(root, "hack", "debian-packages"), packages...).CombinedOutput(); err != nil {
		return fmt.Errorf("install %v: %w\n%s", packages, err, text)
	}
	return nil
}

// Debian returns the root directory from which images get their files, with these packages installed in it.
func (l *Lab) Debian(ctx context.Context, packages ...string) (debianroot.Root, error) {
	if err := installDebian(ctx, l.Root(), "debootstrap"); err != nil {
		return "", err
	}
	return debianroot.With(ctx, packages...)
}

// linkPrograms links components into the lab's bin directory.
func (l *Lab) linkPrograms(paths map[string]string) error {
	for name, path := range paths {
		if err := checkProgramPath(path); err != nil {
			return err
		}
		if err := os.Symlink(path, l.program(name)); err != nil {
			return err
		}
	}
	return nil
}

// buildStorage builds the programs of the storage.
func (l *Lab) buildStorage(ctx context.Context, root string) error {
	names := []string{"lab-array", "lab-csi"}
	if l.has(CephClass) {
		names = append(names, "lab-csi-fence")
	}
	for _, name := range names {
		if err := build(ctx, filepath.Join(root, "test/lab/storage"), l.program(name), "./cmd/"+name); err != nil {
			return err
		}
	}
	return nil
}

// checkProgramPath checks that hosts can see a component.
func checkProgramPath(path string) error {
	for _, hidden := range hostinit.PrivateDirs {
		if rel, err := filepath.Rel(hidden, path); err == nil && filepath.IsLocal(rel) {
			return fmt.Errorf("component %s: hosts have a %s of their own; keep it elsewhere, which for built components means setting XDG_CACHE_HOME", path, hidden)
		}
	}
	return nil
}

// build builds a program of the module in dir.
func build(ctx context.Context, dir, output, pkg string) error {
	cmd := gobuild.Command(ctx, dir, pkg, output)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // the build must not outlive this command
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", pkg, err, text)
	}
	return nil
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}
