// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// servers are the programs that a directory has to have.
var servers = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy"}

var printedVersion = regexp.MustCompile(`^Kubernetes (v1\.\d+\.\d+)`)

// releaseIn returns the release whose programs are in a directory, as in bin of conda-forge's kubernetes-server, or in
// server/bin of the official archive.
func releaseIn(dir string) (Release, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Release{}, err
	}
	r := Release{directory: dir}
	for _, name := range servers {
		if _, err := exec.LookPath(filepath.Join(dir, name)); err != nil {
			return Release{}, fmt.Errorf("kubernetes %q: name a directory with the programs %s: %w", dir, strings.Join(servers, ", "), err)
		}
	}
	ctx, done := context.WithTimeout(context.Background(), time.Minute)
	defer done()
	said, err := exec.CommandContext(ctx, filepath.Join(dir, "kubelet"), "--version").Output()
	if err != nil {
		return Release{}, fmt.Errorf("kubernetes %q: use programs for this machine: kubelet --version: %w", dir, err)
	}
	version := printedVersion.FindSubmatch(said)
	if version == nil {
		return Release{}, fmt.Errorf("kubernetes %q: use programs that know their version: kubelet --version prints %.80q", dir, said)
	}
	r.Version = string(version[1])
	return r, nil
}

// Programs returns the paths of the components that need not be built, by their names.
func (r Release) Programs() map[string]string {
	paths := map[string]string{}
	if r.directory != "" {
		for _, name := range servers {
			paths[name] = filepath.Join(r.directory, name)
		}
	}
	return paths
}
