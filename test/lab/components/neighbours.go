// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

// Neighbour is a program for which the manual gives advice. Only test/e2e/advice needs them.
type Neighbour struct {
	dir, module string
	// packages has the import path of each of its programs.
	packages map[string]string
}

const (
	fluxModule         = "github.com/fluxcd/kustomize-controller"
	kyvernoModule      = "github.com/kyverno/kyverno"
	veleroModule       = "github.com/vmware-tanzu/velero"
	veleroPluginModule = "github.com/vmware-tanzu/velero-plugin-for-aws"
	healthCheckModule  = "github.com/medik8s/node-healthcheck-operator"
)

// The neighbours.
var (
	Flux    = Neighbour{"flux", fluxModule, map[string]string{"kustomize-controller": fluxModule}}
	Kyverno = Neighbour{"kyverno", kyvernoModule, map[string]string{
		"kyverno": kyvernoModule + "/cmd/kyverno", "kyverno-init": kyvernoModule + "/cmd/kyverno-init",
	}}
	Velero = Neighbour{"velero", veleroModule, map[string]string{
		"velero": veleroModule + "/cmd/velero", "velero-restore-helper": veleroModule + "/cmd/velero-restore-helper",
		"velero-plugin-for-aws": veleroPluginModule + "/velero-plugin-for-aws", "cp-plugin": veleroPluginModule + "/hack/cp-plugin",
		"gofakes3": "github.com/johannesboyne/gofakes3/cmd/gofakes3",
	}}
	NodeHealthCheck = Neighbour{"node-healthcheck", healthCheckModule, map[string]string{"node-healthcheck": healthCheckModule + "/cmd"}}
)

func (n Neighbour) pinnedIn() string { return "test/lab/components/" + n.dir }

// Specs returns the neighbour's programs.
func (n Neighbour) Specs() (specs []pinned.Spec) {
	for name, path := range n.packages {
		specs = append(specs, pinned.Spec{Name: name, Dir: n.pinnedIn(), Package: path})
	}
	return specs
}

// Source returns the directory of the neighbour's module, which has its manifests.
func (n Neighbour) Source(ctx context.Context, root string) (string, error) {
	return moduleDir(ctx, root, n.pinnedIn(), n.module)
}

// HelmSpec returns Helm, for the tests that follow the manual.
func HelmSpec() pinned.Spec {
	return pinned.Spec{Name: "helm", Dir: "test/e2e/install/helm", Package: "helm.sh/helm/v4/cmd/helm"}
}
