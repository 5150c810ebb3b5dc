// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import "github.com/holdfast-dev/holdfast/hack/pinned"

// KubeRouterSpecs returns kube-router and the network plugin that it configures. They are not among [Specs], because
// only one site needs them.
func KubeRouterSpecs() []pinned.Spec {
	const (
		dir    = "test/lab/components/kube-router"
		module = "github.com/cloudnativelabs/kube-router/v2"
	)
	bridge := plugin("bridge", "main")
	bridge.Dir = dir
	return []pinned.Spec{
		{Name: "kube-router", Dir: dir, Package: module + "/cmd/kube-router", LDFlags: []string{"-X " + module + "/pkg/version.Version=v2.1.0"}},
		bridge,
	}
}
