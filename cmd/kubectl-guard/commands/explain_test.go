// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

func TestExplain(t *testing.T) {
	b := newBench(t, "kubelet dies")
	incident := []string{"node-3 is KubeletDown: its kubelet does not report", "held      shop/orders-db-0", "since     5m ago", "why       the kubelet does not report", "rule      WriterAnswers",
		"next      shop/orders-db-0 serves, but node-3", "What you can do", "- Restart the node's kubelet", "Do not delete the pods by force", "Evidence", "Lease", "Userspace", "Power bmc", "identity Matches"}
	for _, name := range []string{"node-3-2f0b7f6e-1", "node-3", "node/node-3", "orders-db", "shop/orders-db"} {
		b.expect(0, "explain -o wide "+name, incident...)
	}
	b.expect(0, "explain node-4", "Node node-4", "if it died", "no guarded pod is known on it")
	b.expect(0, "explain orders-db -o json", `"rule": "WriterAnswers"`)
}

func TestExplainUnknownName(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.expect(cluster.CodeNotFound, "explain orders", `knows no app, node or incident "orders": kubectl guard status lists`)
	b.expect(cluster.CodeNotFound, "explain node/orders-db", "knows no")
	b.expect(cluster.CodeUsage, "explain", "see kubectl guard explain --help")
}

func TestExplainAmbiguousName(t *testing.T) {
	b := newBench(t)
	other := b.objects.App.DeepCopy()
	other.Namespace, other.ResourceVersion = "test", ""
	if err := b.client.Create(t.Context(), other); err != nil {
		t.Fatal(err)
	}
	b.expect(cluster.CodeUsage, "explain orders-db", "in shop and in test: write NAMESPACE/orders-db")
	b.expect(0, "explain test/orders-db", "App test/orders-db")
	b.expect(0, "explain orders-db -n test", "App test/orders-db")
}

func TestExplainWithoutRightsOnIncidents(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.forbid("hostincident")
	b.expect(0, "explain orders-db", "you may not list HostIncidents", "node-3 is KubeletDown", "why       orders-db-0 held on node-3", "Show this to those who administer")
}

func TestCompletion(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.expect(0, "__complete explain n", "node-3\n", "node-4\n", "shop/orders-db\n", "node-3-2f0b7f6e-1\n")
	config := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(config, []byte("contexts: [{name: test}, {name: production}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", config)
	b.expect(0, "__complete status --context=", "production\ntest\n")
}

func TestExplainSaysWhichLossesNeedAPerson(t *testing.T) {
	b := newBench(t)
	for _, name := range []string{"node-3", "orders-db"} {
		b.expect(0, "explain "+name, "if it died", "serves on another node", "with its BMC", "stays held", "To change that: add switched power outlets")
	}
}
