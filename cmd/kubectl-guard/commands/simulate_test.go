// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"bytes"
	"strings"
	"testing"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

func TestSimulate(t *testing.T) {
	b := newBench(t)
	b.expect(0, "simulate node-3", "shop/orders-db-0: the pod serves on another node within 2m49s", "assumed: ")
	b.expect(0, "simulate node-3 --fault kubelet -o json", `"outcome": "shop/orders-db-0: the pod is held, and stays in its Services`, `"events": [],`)
	b.expect(0, "simulate node-3 --fault dark", "stays held", "To change that: add switched power outlets")
	b.expect(0, "simulate --example -o json", `"fault": "kubelet"`, `"kubernetesAlone"`, `"serves": false`, `"withHoldfast"`, `"serves": true`)
	b.expect(0, "simulate --example", "A recording: ", "go test ./test/model/example")
	b.expect(cluster.CodeUsage, "simulate", "name a node, or use --example")
	b.expect(cluster.CodeUsage, "simulate --example node-3", "takes neither NODE nor --fault")
	b.expect(cluster.CodeUsage, "simulate --example --fault hang", "takes neither NODE nor --fault")
	b.expect(cluster.CodeUsage, "simulate node-3 --fault fire", `there is no fault "fire"`)
	b.expect(cluster.CodeNotFound, "simulate node-9", "knows no")
	b.forbid("fencingprofile")
	b.expect(cluster.CodeForbidden, "simulate node-3", "you may not list FencingProfiles, which this command needs")
}

func TestSimulateFailedHost(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.expect(cluster.CodeNotNeeded, "simulate node-3", "node-3 has failed already: kubectl guard explain node-3-2f0b7f6e-1")
}

// withoutCluster runs a command on a machine that has no kubeconfig.
func withoutCluster(args ...string) (code int, said string) {
	var out bytes.Buffer
	code = Run(append([]string{"kubectl-guard"}, args...), genericiooptions.IOStreams{Out: &out, ErrOut: &out},
		func(*genericclioptions.ConfigFlags) (*cluster.Cluster, error) {
			return nil, cluster.Problemf(cluster.CodeUsage, "no cluster is configured")
		})
	return code, out.String()
}

func TestSimulateWithoutClusterNamesExample(t *testing.T) {
	if code, said := withoutCluster("simulate", "node-3"); code != cluster.CodeUsage || !strings.Contains(said, "kubectl guard simulate --example") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestExampleFitsOnAScreen(t *testing.T) {
	code, said := withoutCluster("simulate", "--example")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, said)
	}
	const columns, rows = 100, 36
	lines := strings.Split(said, "\n")
	for _, line := range lines {
		if len(line) > columns {
			t.Errorf("this line has more than %d columns: %s", columns, line)
		}
	}
	if len(lines) > rows {
		t.Errorf("the example has %d lines, and a screen %d", len(lines), rows)
	}
}
