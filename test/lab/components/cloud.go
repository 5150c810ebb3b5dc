// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

const (
	cloudDir         = "test/lab/components/cloud"
	karpenterModule  = "sigs.k8s.io/karpenter"
	clusterAPIModule = "sigs.k8s.io/cluster-api"
)

// CloudSpec returns the program with the controllers that own machines. Only a cloud site needs it.
func CloudSpec() pinned.Spec {
	return pinned.Spec{Name: "lab-cloud", Dir: cloudDir, Package: "github.com/holdfast-dev/holdfast/" + cloudDir}
}

// CloudDefinitions returns the files with the CustomResourceDefinitions that those controllers need, from their modules.
func CloudDefinitions(ctx context.Context, root string) ([]string, error) {
	karpenter, err := moduleDir(ctx, root, cloudDir, karpenterModule)
	if err != nil {
		return nil, err
	}
	clusterAPI, err := moduleDir(ctx, root, cloudDir, clusterAPIModule)
	if err != nil {
		return nil, err
	}
	files := []string{filepath.Join(karpenter, "kwok/apis/crds/karpenter.kwok.sh_kwoknodeclasses.yaml")}
	for _, kind := range []string{"nodeclaims", "nodepools"} {
		files = append(files, filepath.Join(karpenter, "pkg/apis/crds/karpenter.sh_"+kind+".yaml"))
	}
	for _, kind := range []string{"clusters", "machines", "machinesets", "machinedeployments", "machinepools", "machinedrainrules"} {
		files = append(files, filepath.Join(clusterAPI, "core/config/crd/bases/cluster.x-k8s.io_"+kind+".yaml"))
	}
	return files, nil
}

// KarpenterRules returns the rules of the ClusterRoles in the chart of Karpenter's module, as a YAML list.
func KarpenterRules(ctx context.Context, root string) (string, error) {
	dir, err := moduleDir(ctx, root, cloudDir, karpenterModule)
	if err != nil {
		return "", err
	}
	var all []string
	for _, name := range []string{"clusterrole.yaml", "clusterrole-kwok.yaml"} {
		path := filepath.Join(dir, "kwok/charts/templates", name)
		text, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		_, rules, found := strings.Cut(string(text), "\nrules:\n")
		if !found {
			return "", fmt.Errorf("%s has no rules", path)
		}
		rules, _, _ = strings.Cut(rules, "{{") // the rest is for rules that the user adds
		all = append(all, rules)
	}
	return strings.Join(all, "\n"), nil
}
