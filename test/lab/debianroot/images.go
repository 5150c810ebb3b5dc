// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package debianroot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// imageSuite is the release of all images for tests, whatever this machine's is. Tests name its PostgreSQL, version 15.
const imageSuite = "bookworm"

var imageSetup = []string{
	`mkdir -p /etc/postgresql-common/createcluster.d && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/images.conf`,
	`mkdir -p /dev/shm && chmod 1777 /dev/shm`, // for a PostgreSQL that runs in the root
}

// install installs its arguments unless all are there, and first completes an installation that was interrupted.
const install = `[ "$(dpkg-query --show --showformat='${db:Status-Status}\n' "$@" | grep -cx installed)" = $# ] && exit
dpkg --configure --pending
apt-get update && apt-get install --fix-broken --yes --no-install-recommends "$@" && apt-get clean`

// Root is the directory of the Debian from which the images for tests get their files.
type Root string

// With returns that root, with these packages installed. The first time, it installs Debian, which takes a minute.
func With(ctx context.Context, packages ...string) (Root, error) {
	cache, err := pinned.CacheRoot()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(cache+"/debian", 0o755); err != nil {
		return "", err
	}
	lock, err := os.Open(cache + "/debian")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	dir, err := Ensure(ctx, "debian/images", imageSuite, imageSetup)
	if err != nil {
		return "", err
	}
	if resolver, err := os.ReadFile("/etc/resolv.conf"); err == nil { // the machine may be on another network by now
		if err := os.WriteFile(dir+"/etc/resolv.conf", resolver, 0o644); err != nil {
			return "", err
		}
	}
	return Root(dir), run(ctx, append([]string{"env", "DEBIAN_FRONTEND=noninteractive", "LC_ALL=C", "chroot", dir, "/bin/sh", "-c", install, "sh"}, packages...)...)
}

// Path returns where this machine sees a path of the root. The path must not lead through an absolute link.
func (r Root) Path(path string) string { return filepath.Join(string(r), path) }

// Lines runs a program in the root, and returns the lines of its output.
func (r Root) Lines(ctx context.Context, args ...string) ([]string, error) {
	command := exec.CommandContext(ctx, "chroot", append([]string{string(r)}, args...)...)
	command.Env = []string{"PATH=/usr/sbin:/usr/bin"}
	text, err := command.Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		err = fmt.Errorf("%s in %s: %w\n%s", args[0], r, err, exit.Stderr)
	}
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == '\n' }), err
}

// PackageFiles returns the files of installed packages and of their dependencies, without documentation. Of the packages
// in alone the dependencies are left out.
func (r Root) PackageFiles(ctx context.Context, packages []string, alone ...string) ([]mkimage.File, error) {
	depends, err := r.Lines(ctx, append([]string{"apt-cache", "depends", "--recurse", "--installed", "--important"}, packages...)...)
	if err != nil {
		return nil, err
	}
	// Compilers of databases are large, and used by slow queries only.
	depends = slices.DeleteFunc(depends, func(line string) bool { return line[0] == ' ' || line[0] == '<' || strings.HasPrefix(line, "libllvm") })
	paths, err := r.Lines(ctx, slices.Concat([]string{"dpkg-query", "--listfiles"}, alone, depends)...)
	if err != nil && len(paths) == 0 { // it also fails for dependencies that another package satisfies
		return nil, err
	}
	unused := []string{"/usr/share/doc/", "/usr/share/man/", "/usr/share/locale/", "/usr/share/ca-certificates/"}
	return r.Files(ctx, slices.DeleteFunc(paths, func(path string) bool {
		return path[0] != '/' || slices.ContainsFunc(unused, func(dir string) bool { return strings.HasPrefix(path, dir) })
	})...)
}

// Files returns those of the paths that lead to regular files. It follows links within the root, since absolute ones
// would lead to this machine's files.
func (r Root) Files(ctx context.Context, paths ...string) (files []mkimage.File, err error) {
	for some := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(paths))), 2000) { // a command line has a limit
		sources, err := r.Lines(ctx, append([]string{"realpath", "--canonicalize-missing"}, some...)...)
		if err != nil {
			return nil, err
		}
		for i, source := range sources {
			if info, err := os.Stat(r.Path(source)); err == nil && info.Mode().IsRegular() {
				files = append(files, mkimage.File{Source: r.Path(source), Target: some[i]})
			}
		}
	}
	return files, nil
}
