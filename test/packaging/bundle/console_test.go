// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// TestSelectsOfferEveryValue: if a field has select descriptors, OpenShift's console offers only their values.
func TestSelectsOfferEveryValue(t *testing.T) {
	bundle := load(t)
	specs := map[string]apiextensionsv1.JSONSchemaProps{}
	for _, crd := range bundle.V1CRDs {
		specs[crd.Name] = crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]
	}
	for _, owned := range bundle.CSV.Spec.CustomResourceDefinitions.Owned {
		for _, d := range owned.SpecDescriptors {
			var offered, allowed []string
			for _, descriptor := range d.XDescriptors {
				if value, isSelect := strings.CutPrefix(descriptor, "urn:alm:descriptor:com.tectonic.ui:select:"); isSelect {
					offered = append(offered, value)
				}
			}
			field := specs[owned.Name]
			for name := range strings.SplitSeq(d.Path, ".") {
				field = field.Properties[name]
			}
			for _, value := range field.Enum {
				allowed = append(allowed, strings.Trim(string(value.Raw), `"`))
			}
			if len(offered) > 0 && !slices.Equal(offered, allowed) {
				t.Errorf("the console offers %v for spec.%s of %s, want %v", offered, d.Path, owned.Kind, allowed)
			}
		}
	}
}

// TestUninstallDialogNamesTheOrderOfRemoval: the console's button deletes the manager, and leaves its resources.
func TestUninstallDialogNamesTheOrderOfRemoval(t *testing.T) {
	if message := load(t).CSV.Annotations["operator.openshift.io/uninstall-message"]; !strings.Contains(message, "docs/runbooks/remove.md") {
		t.Errorf("the dialog shows %q, want the address of the page on removal", message)
	}
}
