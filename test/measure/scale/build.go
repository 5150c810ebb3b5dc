// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/measure/results"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// build finds or builds all programs before the network namespace is entered, where nothing can be downloaded.
func (o *options) build(ctx context.Context, dir string) error {
	specs, err := pinned.Select(components.Specs(), []string{"etcd", "kube-apiserver", "kube-controller-manager"})
	if err != nil {
		return err
	}
	found, err := pinned.Ensure(ctx, ".", specs, os.Stderr)
	if err != nil {
		return err
	}
	o.controllerManager, o.plugin, o.witness = found["kube-controller-manager"], filepath.Join(dir, "kubectl-guard"), filepath.Join(dir, "witness")
	if err := errors.Join(gobuild.Program(ctx, "", "./cmd/kubectl-guard", o.plugin), gobuild.Program(ctx, "", "./cmd/witness", o.witness)); err != nil {
		return err
	}
	switch {
	case o.profiles != "":
		if o.profiles, err = filepath.Abs(o.profiles); err != nil {
			return err
		}
		if err := os.MkdirAll(o.profiles, 0o755); err != nil {
			return err
		}
		o.manager, err = buildProfiled(ctx, dir)
	case o.manager != "":
		o.manager, err = filepath.Abs(o.manager)
	default:
		o.manager, err = cluster.Build(ctx, dir)
	}
	return err
}

// builtManager is a manager's binary and its plugin's, with the commit that the rows name.
type builtManager struct{ commit, binary, plugin string }

// buildEarlier builds the manager of an earlier commit.
func buildEarlier(ctx context.Context, revision, dir string) (builtManager, error) {
	source := filepath.Join(dir, "earlier")
	commit, err := results.Unpack(ctx, revision, source)
	m := builtManager{commit: commit, binary: filepath.Join(source, "manager"), plugin: filepath.Join(source, "kubectl-guard")}
	if err != nil {
		return m, err
	}
	return m, errors.Join(gobuild.Program(ctx, source, "./cmd/manager", m.binary), gobuild.Program(ctx, source, "./cmd/kubectl-guard", m.plugin))
}

// profiled is a file that is added to cmd/manager for a build that writes profiles.
//
//go:embed profile.go.txt
var profiled []byte

// buildProfiled builds a manager that writes profiles into a directory.
func buildProfiled(ctx context.Context, into string) (string, error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	source, overlay := filepath.Join(into, "profile.go"), filepath.Join(into, "overlay.json")
	text, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(root, "cmd", "manager", "profile.go"): source}})
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.WriteFile(source, profiled, 0o600), os.WriteFile(overlay, text, 0o600)); err != nil {
		return "", err
	}
	return cluster.Build(ctx, into, "-overlay", overlay)
}
