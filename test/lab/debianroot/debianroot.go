// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package debianroot installs Debian into directories of Holdfast's cache. It needs root and debootstrap.
package debianroot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

// noServices keeps packages from starting their services, as in Debian's images.
const noServices = `printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d`

// Ensure returns a directory with a minimal Debian of that suite, in which the shell commands have run. name is its
// place in the cache, which keeps only the root of the latest suite and commands.
func Ensure(ctx context.Context, name, suite string, commands []string) (string, error) {
	cache, err := pinned.CacheRoot()
	if err != nil {
		return "", err
	}
	cache = filepath.Join(cache, name)
	root := fmt.Sprintf("%s/%.8x", cache, sha256.Sum256(fmt.Append(nil, suite, commands)))
	if _, err := os.Stat(root); err == nil {
		return root, nil
	}
	next := cache + "/next"
	if err := errors.Join(os.RemoveAll(cache), os.MkdirAll(next, 0o755)); err != nil {
		return "", err
	}
	if err := run(ctx, append([]string{"debootstrap", "--variant=minbase", suite, next}, mirror(ctx)...)...); err != nil {
		return "", err
	}
	for _, command := range append([]string{noServices}, commands...) {
		if err := run(ctx, "env", "DEBIAN_FRONTEND=noninteractive", "chroot", next, "/bin/sh", "-c", command); err != nil {
			return "", err
		}
	}
	return root, os.Rename(next, root)
}

// mirror returns the mirror of Debian that this machine's apt uses. Without one, debootstrap uses its own.
func mirror(ctx context.Context) []string {
	text, _ := exec.CommandContext(ctx, "apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").Output()
	for uri := range strings.FieldsSeq(string(text)) {
		if strings.HasPrefix(uri, "http") { // debootstrap cannot read apt's lists of mirrors
			return []string{uri}
		}
	}
	return nil
}

// Isolated returns a command whose mounts and processes end with it.
func Isolated(ctx context.Context, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	return command
}

func run(ctx context.Context, args ...string) error {
	if out, err := Isolated(ctx, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}
