// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"encoding/json"
	"path"
	"path/filepath"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// chartValues returns the values of the Helm chart, with what each accepts and with its default.
func chartValues(t *testing.T, root string) inventory {
	t.Helper()
	chart := filepath.Join(root, "config/chart")
	found := inventory{}
	all := schema(t, read(t, filepath.Join(chart, "values.schema.json")))
	definitions := all.Definitions
	all.Schema, all.Definitions = "", nil
	addFields(t, found, "values", resolved(all, definitions))

	var defaults map[string]any
	parse(t, read(t, filepath.Join(chart, "values.yaml")), &defaults)
	delete(defaults, "resources") // these two follow what the manager needs
	delete(defaults, "goMemLimit")
	addDefaults(t, found, "values", defaults)
	return found
}

// resolved replaces the references in a schema and its properties by their definitions.
func resolved(s apiextensionsv1.JSONSchemaProps, definitions apiextensionsv1.JSONSchemaDefinitions) apiextensionsv1.JSONSchemaProps {
	if s.Ref != nil {
		s = definitions[path.Base(*s.Ref)]
	}
	for name, property := range s.Properties {
		s.Properties[name] = resolved(property, definitions)
	}
	return s
}

// addDefaults adds a value, or all values below it.
func addDefaults(t *testing.T, to inventory, name string, value any) {
	t.Helper()
	if object, ok := value.(map[string]any); ok {
		for key, below := range object {
			addDefaults(t, to, name+"."+key, below)
		}
		return
	}
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	to["default of "+name] = string(text)
}
