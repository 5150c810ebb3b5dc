// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"

	plugin "github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/commands"
)

// test/integration/setup has no admission policies.
func TestThePoliciesAdmitWhatSetupWrites(t *testing.T) {
	installPolicies(t)
	var plan bytes.Buffer
	args := []string{"kubectl-guard", "--kubeconfig", cluster.Kubeconfig(t), "--cache-dir", t.TempDir(), "setup"}
	if code := commands.Run(args, genericiooptions.IOStreams{Out: &plan, ErrOut: io.Discard}, plugin.Connect); code != 0 {
		t.Fatalf("setup ends with %d", code)
	}
	file := filepath.Join(t.TempDir(), "holdfast.yaml")
	must(t, os.WriteFile(file, plan.Bytes(), 0o600))
	if out, err := cluster.Shell(t)("kubectl apply --server-side --force-conflicts --dry-run=server -f " + file); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
