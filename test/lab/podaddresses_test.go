// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestAddressPluginChoosesByNamespace(t *testing.T) {
	host, err := os.ReadFile("/proc/sys/kernel/hostname")
	must(t, err)
	dir := t.TempDir()
	etc := filepath.Join(dir, strings.TrimSpace(string(host)), "etc")
	must(t, os.MkdirAll(etc, 0o755))
	for _, kind := range []string{"apps", "system"} {
		must(t, os.WriteFile(filepath.Join(etc, "addresses-"+kind+".json"), []byte(kind), 0o600))
	}
	plugin := filepath.Join(dir, addressPlugin)
	must(t, os.WriteFile(plugin, []byte(addressScript("/bin/cat", dir)), 0o700)) // cat prints the given configuration
	for args, want := range map[string]string{
		"IgnoreUnknown=1;K8S_POD_NAMESPACE=shop;K8S_POD_NAME=ledger-system;K8S_POD_UID=1":      "apps",
		"IgnoreUnknown=1;K8S_POD_NAMESPACE=holdfast-system;K8S_POD_NAME=manager;K8S_POD_UID=1": "system",
		"K8S_POD_NAMESPACE=kube-system": "system",
		"":                              "apps",
	} {
		command := exec.CommandContext(t.Context(), plugin)
		command.Env = []string{"CNI_ARGS=" + args}
		if got, err := command.CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("CNI_ARGS=%s: %s, %v; want %s", args, got, err, want)
		}
	}
}
