// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

const (
	ciliumDir    = "test/lab/components/cilium"
	ciliumModule = "github.com/cilium/cilium"
)

// CiliumSpecs returns Cilium's agent, operator and network plugin. They are not among [Specs], because only one site
// needs them. Before you change the version, search its source for new writes to the shared kernel, and mask them in
// the package hostinit.
func CiliumSpecs() []pinned.Spec {
	command := func(name, pkg string) pinned.Spec {
		return pinned.Spec{Name: name, Dir: ciliumDir, Package: ciliumModule + "/" + pkg,
			Tags:    []string{"ipam_provider_operator"}, // without the clients of clouds
			LDFlags: []string{"-X " + ciliumModule + "/pkg/version.ciliumVersion=v1.20.6"}}
	}
	return []pinned.Spec{command("cilium-agent", "daemon"), command("cilium-operator", "operator"), command("cilium-cni", "plugins/cilium-cni")}
}

// CiliumBPF returns the directory with the sources that Cilium's agent compiles on each host.
func CiliumBPF(ctx context.Context, root string) (string, error) {
	dir, err := moduleDir(ctx, root, ciliumDir, ciliumModule)
	return filepath.Join(dir, "bpf"), err
}
