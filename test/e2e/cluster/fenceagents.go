// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"

	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// agentPackages have the fence agents that the lab's BMCs need, and what those use. With them come their dependencies,
// but not those of package fence-agents, which are the libraries of all clouds.
var agentPackages = []string{"python3", "python3-pexpect", "python3-pycurl", "python3-requests", "ipmitool", "tini"}

// fenceAgentImage returns an image with the agents for the lab's BMCs, made of Debian's packages.
// Package test/e2e/fenceagents tests the image that the Dockerfile builds.
func (s *Cluster) fenceAgentImage(ctx context.Context, program string) (mkimage.Image, error) {
	files, err := s.DebianFiles(ctx, agentPackages, "fence-agents")
	return mkimage.Image{Reference: "holdfast.dev/fence-agents:dev", Entrypoint: []string{"/usr/bin/tini", "--", "/fence-agents"}, User: "65532:65532",
		Files: append(files, mkimage.File{Source: program, Target: "/fence-agents", Mode: 0o755})}, err
}
