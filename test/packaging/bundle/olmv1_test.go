// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/operator-framework/api/pkg/operators/v1alpha1"
)

// TestOLMv1TakesTheBundle checks what operator-controller demands beyond the format:
// https://operator-framework.github.io/operator-controller/project/olmv1_limitations
func TestOLMv1TakesTheBundle(t *testing.T) {
	spec := load(t).CSV.Spec
	if !slices.Contains(spec.InstallModes, v1alpha1.InstallMode{Type: v1alpha1.InstallModeTypeAllNamespaces, Supported: true}) {
		t.Errorf("OLM v1 only installs for all namespaces: %+v", spec.InstallModes)
	}
	if len(spec.WebhookDefinitions) > 0 {
		t.Error("older versions of OLM v1 refuse webhooks")
	}
	if len(spec.CustomResourceDefinitions.Required) > 0 || len(spec.APIServiceDefinitions.Required) > 0 || len(spec.APIServiceDefinitions.Owned) > 0 {
		t.Error("OLM v1 refuses bundles that need other kinds, or bring API services")
	}
	for _, name := range []string{"dependencies.yaml", "properties.yaml"} {
		if _, err := os.Stat(filepath.Join(dir, "metadata", name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("metadata/%s could declare a dependency, which OLM v1 refuses: %v", name, err)
		}
	}
}
