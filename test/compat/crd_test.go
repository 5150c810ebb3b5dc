// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// definitions reads the CRDs of a checkout.
func definitions(t *testing.T, root string) []apiextensionsv1.CustomResourceDefinition {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "config/crd/bases/*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no CRDs in %s (%v)", root, err)
	}
	crds := make([]apiextensionsv1.CustomResourceDefinition, len(files))
	for i, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := yaml.UnmarshalStrict(text, &crds[i]); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
	}
	return crds
}

// eachVersion calls visit for every served version.
func eachVersion(t *testing.T, root string, visit func(prefix string, version apiextensionsv1.CustomResourceDefinitionVersion)) {
	t.Helper()
	for _, crd := range definitions(t, root) {
		for _, version := range crd.Spec.Versions {
			if version.Served {
				visit(crd.Spec.Names.Kind+"."+version.Name, version)
			}
		}
	}
}

// kinds returns the names of the resources in URLs and for kubectl.
func kinds(t *testing.T, root string) inventory {
	t.Helper()
	found := inventory{}
	for _, crd := range definitions(t, root) {
		names := crd.Spec.Names
		found["CRD "+crd.Name+" scope"] = string(crd.Spec.Scope)
		found["CRD "+crd.Name+" kind"] = names.Kind
		found["CRD "+crd.Name+" singular"] = names.Singular
		for _, name := range names.ShortNames {
			found["short name "+name] = crd.Name
		}
		for _, category := range names.Categories {
			found["category "+category+" of "+crd.Name] = "yes"
		}
	}
	eachVersion(t, root, func(prefix string, version apiextensionsv1.CustomResourceDefinitionVersion) {
		found["version "+prefix] = "served"
		if version.Subresources != nil && version.Subresources.Status != nil {
			found["subresource status of "+prefix] = "yes"
		}
	})
	return found
}

// columns returns the columns that kubectl get prints.
func columns(t *testing.T, root string) inventory {
	t.Helper()
	found := inventory{}
	eachVersion(t, root, func(prefix string, version apiextensionsv1.CustomResourceDefinitionVersion) {
		for _, c := range version.AdditionalPrinterColumns {
			found[fmt.Sprintf("column %s of %s", c.Name, prefix)] = c.JSONPath
		}
	})
	return found
}

// fields returns all fields of all kinds by their path. The value is the field's own part of the schema.
func fields(t *testing.T, root string) inventory {
	t.Helper()
	found := inventory{}
	eachVersion(t, root, func(prefix string, version apiextensionsv1.CustomResourceDefinitionVersion) {
		addFields(t, found, prefix, *version.Schema.OpenAPIV3Schema)
	})
	return found
}

// addFields adds a field and its subfields. Elements of a list are at path[], values of a map at path{}.
func addFields(t *testing.T, to inventory, path string, schema apiextensionsv1.JSONSchemaProps) {
	t.Helper()
	for name, below := range schema.Properties {
		addFields(t, to, path+"."+name, below)
	}
	if schema.Items != nil {
		addFields(t, to, path+"[]", *schema.Items.Schema)
	}
	if schema.AdditionalProperties != nil && schema.AdditionalProperties.Schema != nil {
		addFields(t, to, path+"{}", *schema.AdditionalProperties.Schema)
	}
	schema.Properties, schema.Items, schema.AdditionalProperties = nil, nil, nil
	schema.Description, schema.XValidations = "", nil // CEL rules cannot be compared; instead, the stored objects are tried against them
	text, err := json.Marshal(schema)
	if err != nil {
		t.Fatal(err)
	}
	to[strings.TrimSpace(path)] = string(text)
}
