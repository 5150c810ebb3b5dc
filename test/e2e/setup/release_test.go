// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package setup

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/version"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// TestReleaseFilesAreEnough uses only a copy of what make release has written, outside the checkout.
func TestReleaseFilesAreEnough(t *testing.T) {
	s, dir := newStage(t, cluster.Options{WithoutHoldfast: true}), t.TempDir()
	_, err := s.Shell(s.Ctx, fmt.Sprintf(`cp %s/out/release/* %s && cd %[2]s
		sha256sum --check --quiet SHA256SUMS
		tar -xzf kubectl-guard-linux-%s.tar.gz -C %s/bin kubectl-guard`, s.Lab.Root(), dir, runtime.GOARCH, s.Lab.StateDir()))
	s.Must(err)
	checkBundle(s, dir)
	for _, image := range []string{"manager.tar", "witness.tar"} {
		s.Must(s.Lab.LoadImage(s.Ctx, filepath.Join(dir, image)))
	}
	s.Run("apply", "--server-side", "-f", filepath.Join(dir, "install.yaml"))
	s.Run("wait", "--for=create", "guardconfig/cluster", "--timeout=3m")
	promised := followPlan(s)
	checkVersions(s)
	checkLicences(s, dir)
	took, _ := loseHost(s, "enforcing")
	promised.compare(t, took)
}

// checkBundle checks that the archive for public catalogs has the files from which the bundle's image was made.
func checkBundle(s *cluster.Stage, dir string) {
	_, err := s.Shell(s.Ctx, fmt.Sprintf("cd %s && mkdir bundle && tar -xzf olm-bundle.tar.gz -C bundle && diff -r bundle %s/bundle", dir, s.Lab.Root()))
	s.Must(err)
}

func checkVersions(s *cluster.Stage) {
	stamped := version.Number + " (commit "
	wantOutput(s, "kubectl guard version", stamped)
	wantOutput(s, "kubectl guard status", "The manager runs Holdfast "+version.Number)
	wantOutput(s, "kubectl logs -n holdfast-system deployment/holdfast-manager", stamped)
}

func checkLicences(s *cluster.Stage, dir string) {
	const (
		ofGo = "licenses/go/LICENSE"
		ours = "licenses/github.com/holdfast-dev/holdfast/LICENSE"
		// Of an image's blobs, only the layers are archives.
		listLayers = "cd %s && tar -xf %s --to-command 'tar -tz 2>/dev/null; cat >/dev/null'"
	)
	wantOutput(s, fmt.Sprintf(listLayers, dir, "manager.tar"), ofGo, ours, "licenses/github.com/aws/smithy-go/NOTICE")
	wantOutput(s, fmt.Sprintf(listLayers, dir, "witness.tar"), ofGo, ours, "licenses/github.com/hashicorp/memberlist/memberlist.go")
	wantOutput(s, "tar -tzf "+dir+"/kubectl-guard-windows-amd64.tar.gz", ofGo, ours, "licenses/github.com/inconshreveable/mousetrap/LICENSE")
}

func wantOutput(s *cluster.Stage, command string, parts ...string) {
	s.T.Helper()
	out, err := s.Shell(s.Ctx, command)
	s.Must(err)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			s.T.Errorf("%s does not print %q:\n%s", command, part, out)
		}
	}
}
