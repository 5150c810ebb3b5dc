// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// This test downloads the sources of Kubernetes.
//go:build servers

package components

import (
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestLibrariesAreCompiledOnce keeps a cold build fast. With another version of a basic module, a program compiles
// everything that imports that module again, which takes minutes for client-go.
func TestLibrariesAreCompiledOnce(t *testing.T) {
	product := versions(t, "../../..", "./cmd/manager", "./test/e2e/demo")
	kubernetes := versions(t, "kubernetes", "k8s.io/kubernetes/cmd/kube-apiserver", "k8s.io/kubernetes/cmd/kube-controller-manager")
	// containerd and the storage need other versions of some small libraries.
	basic := maps.Clone(product)
	maps.DeleteFunc(basic, func(module, _ string) bool { return !basicModule.MatchString(module) })

	for _, c := range []struct {
		dir       string
		has, want map[string]string
	}{
		{"kubernetes", kubernetes, product},
		{"csi-attacher", versions(t, "csi-attacher", "tool"), kubernetes},
		{"csi-provisioner", versions(t, "csi-provisioner", "tool"), kubernetes},
		{"csi-snapshotter", versions(t, "csi-snapshotter", "tool"), kubernetes},
		{"containerd", versions(t, "containerd", "tool"), basic},
		{"../storage", versions(t, "../storage", "./cmd/..."), basic},
	} {
		common := 0
		for module, version := range c.has {
			want, shared := c.want[module]
			if !shared || want == replaced || version == replaced {
				continue
			}
			common++
			if version != want {
				t.Errorf("%s/go.mod: require %s %s in place of %s, and exclude a newer version", c.dir, module, want, version)
			}
		}
		if common < 5 {
			t.Errorf("%s has %d modules in common with the others; want at least gRPC and its dependencies", c.dir, common)
		}
	}
}

var basicModule = regexp.MustCompile(`^(golang\.org/x|google\.golang\.org|k8s\.io)/`)

// replaced is the version of the modules that only Kubernetes itself requires, and replaces. They are small.
const replaced = "v0.0.0"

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
