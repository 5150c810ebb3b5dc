// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package setup

import (
	"fmt"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// TestReleaseFilesAreEnough uses only a copy of what make release has written, outside the checkout.
func TestReleaseFilesAreEnough(t *testing.T) {
	s, dir := newStage(t, cluster.Options{WithoutHoldfast: true}), t.TempDir()
	_, err := s.Shell(s.Ctx, fmt.Sprintf(`cp %s/out/release/* %s && cd %[2]s
		sha256sum --check --quiet SHA256SUMS
		tar -xzf kubectl-guard-linux-%s.tar.gz -C %s/bin kubectl-guard`, s.Lab.Root(), dir, runtime.GOARCH, s.Lab.StateDir()))
	s.Must(err)
	for _, image := range []string{"manager.tar", "witness.tar"} {
		s.Must(s.Lab.LoadImage(s.Ctx, filepath.Join(dir, image)))
	}
	s.Run("apply", "--server-side", "-f", filepath.Join(dir, "install.yaml"))
	s.Run("wait", "--for=create", "guardconfig/cluster", "--timeout=3m")
	promised := followPlan(s)
	took, _ := loseHost(s, "enforcing")
	promised.compare(t, took)
}
