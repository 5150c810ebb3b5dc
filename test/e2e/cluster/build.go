// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// programs are the paths of the programs built for the cluster.
type programs struct{ manager, agent, fenceAgents, ledger, client, check string }

// buildPath returns a path in the directory for the cluster's programs and images, which is removed with the lab.
func (s *Cluster) buildPath(names ...string) string {
	return filepath.Join(append([]string{s.Lab.StateDir(), "build"}, names...)...)
}

// build compiles the programs into the build directory of the lab, and writes the images.
func (s *Cluster) build(ctx context.Context) error {
	root := s.Lab.Root()
	out := s.buildPath()
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	s.programs = programs{filepath.Join(out, "manager"), filepath.Join(out, "witness"), filepath.Join(out, "fence-agents"), filepath.Join(out, "ledger"), filepath.Join(out, "ledger-client"), filepath.Join(out, "ledger-check")}
	storage := filepath.Join(root, "test", "lab", "storage")
	for _, b := range []struct{ dir, pkg, to string }{
		{cmp.Or(s.options.Source, root), "./cmd/manager", s.programs.manager},
		{root, "./cmd/witness", s.programs.agent},
		{root, "./cmd/fence-agents", s.programs.fenceAgents},
		{storage, "./cmd/ledger", s.programs.ledger},
		{storage, "./cmd/ledger-client", s.programs.client},
		{storage, "./cmd/ledger-check", s.programs.check},
	} {
		if b.to == s.programs.agent && !s.needs("witness.tar") || b.to == s.programs.fenceAgents && !s.options.FenceAgents {
			continue
		}
		var err error
		if b.to == s.programs.manager && s.options.RaceDetector {
			err = gobuild.WithRaceDetector(ctx, b.dir, b.pkg, b.to)
		} else {
			err = gobuild.Program(ctx, b.dir, b.pkg, b.to)
		}
		if err != nil {
			return err
		}
	}
	if s.options.Databases {
		if _, err := s.Lab.Debian(ctx, databasePackages...); err != nil {
			return err
		}
	}
	var fenceAgents mkimage.Image
	if s.options.FenceAgents {
		var err error
		if fenceAgents, err = s.fenceAgentImage(ctx, s.programs.fenceAgents); err != nil {
			return err
		}
	}
	for _, i := range []struct {
		tar   string
		image mkimage.Image
	}{
		{"manager.tar", mkimage.Image{Reference: "holdfast.dev/manager:dev", Entrypoint: []string{"/manager"}, User: "65532:65532",
			Files: []mkimage.File{{Source: s.programs.manager, Target: "/manager", Mode: 0o755}}}},
		{"witness.tar", mkimage.Image{Reference: "holdfast.dev/witness:dev", Entrypoint: []string{"/witness"},
			Files: []mkimage.File{{Source: s.programs.agent, Target: "/witness", Mode: 0o755}}}},
		{"fence-agents.tar", fenceAgents},
		{"ledger.tar", mkimage.Image{Reference: "holdfast.dev/lab/ledger:dev", Entrypoint: []string{"/ledger"},
			Files: []mkimage.File{{Source: s.programs.ledger, Target: "/ledger", Mode: 0o755}}}},
	} {
		if !s.needs(i.tar) {
			continue
		}
		if err := i.image.WriteFile(filepath.Join(out, i.tar)); err != nil {
			return err
		}
	}
	return nil
}

// needs reports whether the options of the cluster need the image.
func (s *Cluster) needs(tar string) bool {
	switch tar {
	case "witness.tar":
		return s.options.Agents || s.options.Guests > 0 || len(s.options.Storage) > 0 || s.options.OnlyInstalled // those enable them later
	case "fence-agents.tar":
		return s.options.FenceAgents
	default:
		return true
	}
}

// loadImages loads the images that the lab does not have yet, compared by content.
func (s *Cluster) loadImages(ctx context.Context) error {
	for _, name := range []string{"manager.tar", "witness.tar", "fence-agents.tar", "ledger.tar"} {
		if name == "manager.tar" && s.options.WithoutHoldfast || !s.needs(name) {
			continue
		}
		tar := s.buildPath(name)
		fresh, err := os.ReadFile(tar)
		if err != nil {
			return err
		}
		loaded, err := os.ReadFile(filepath.Join(s.Lab.StateDir(), "images", name))
		replaces := err == nil
		if replaces && bytes.Equal(loaded, fresh) {
			continue
		}
		if err := s.Lab.LoadImage(ctx, tar); err != nil {
			return err
		}
		s.managerImageChanged = s.managerImageChanged || replaces && name == "manager.tar"
		s.agentImageChanged = s.agentImageChanged || replaces && name == "witness.tar"
	}
	for _, tar := range s.options.Images {
		if _, err := os.Stat(filepath.Join(s.Lab.StateDir(), "images", filepath.Base(tar))); err == nil {
			continue
		}
		if err := s.Lab.LoadImage(ctx, tar); err != nil {
			return err
		}
	}
	return nil
}
