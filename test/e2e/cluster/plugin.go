// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
)

// InstallPlugin builds kubectl guard for Shell.
func (s *Cluster) InstallPlugin(ctx context.Context) error {
	return gobuild.Program(ctx, s.Lab.Root(), "./cmd/kubectl-guard", filepath.Join(s.Lab.StateDir(), "bin", "kubectl-guard"))
}

// Shell runs commands as an administrator who has kubectl, and returns all output. It stops at the first command that fails.
func (s *Cluster) Shell(ctx context.Context, commands string) (string, error) {
	programs := filepath.Join(s.Lab.StateDir(), "bin")
	shell := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", commands)
	shell.Dir = s.Lab.StateDir()
	shell.Env = []string{"PATH=" + programs + ":" + os.Getenv("PATH"), "HOME=" + s.Lab.StateDir(), "KUBECONFIG=" + s.Lab.Kubeconfig()}
	out, err := shell.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", commands, err, out)
	}
	return string(out), err
}
