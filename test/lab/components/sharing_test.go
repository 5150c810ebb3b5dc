// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// This test downloads the sources of Kubernetes.
//go:build servers

package components

import (
	"os/exec"
	"strings"
	"testing"
)

// TestSidecarsShareKubernetesModules keeps a cold build fast: with another version of a basic module, each of the CSI
// project's programs would compile packages for three more minutes.
func TestSidecarsShareKubernetesModules(t *testing.T) {
	shared := versions(t, "kubernetes", "k8s.io/kubernetes/cmd/kube-apiserver", "k8s.io/kubernetes/cmd/kube-controller-manager")
	for dir, packages := range map[string][]string{
		"csi-attacher":    {"github.com/kubernetes-csi/external-attacher/v4/cmd/csi-attacher"},
		"csi-provisioner": {ProvisionerSpec().Package},
		"csi-snapshotter": {snapshotsModule + "/v8/cmd/csi-snapshotter", snapshotsModule + "/v8/cmd/snapshot-controller"},
	} {
		common := 0
		for module, version := range versions(t, dir, packages...) {
			want, ok := shared[module]
			if !ok || want == "v0.0.0" { // Kubernetes replaces these modules; the attacher needs one of them, which is small
				continue
			}
			common++
			if version != want {
				t.Errorf("%s requires %s %s, Kubernetes %s: exclude it in %s/go.mod", dir, module, version, want, dir)
			}
		}
		if common < 20 {
			t.Errorf("%s has %d modules in common with Kubernetes; want at least client-go and its dependencies", dir, common)
		}
	}
}

// versions returns the versions of the modules, by path, that the packages are built from. Compiled packages have the
// required version, and cannot be shared with a module that a replace line substitutes.
func versions(t *testing.T, dir string, packages ...string) map[string]string {
	t.Helper()
	format := "{{with .Module}}{{.Path}} {{.Version}}{{end}}"
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-mod=readonly", "-deps", "-f", format}, packages...)...)
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd.Args, err)
	}
	found := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if module, version, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			found[module] = version
		}
	}
	return found
}
