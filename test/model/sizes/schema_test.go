// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sizes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
)

// unbounded returns the strings, lists and maps of a schema that have no limit.
func unbounded(path string, s apiextensionsv1.JSONSchemaProps) (paths []string) {
	text := (s.Type == "string" || s.XIntOrString) && s.MaxLength == nil && s.Enum == nil
	list, dictionary := s.Type == "array" && s.MaxItems == nil, s.AdditionalProperties != nil && s.MaxProperties == nil
	if text || list || dictionary || s.XPreserveUnknownFields != nil {
		paths = append(paths, path)
	}
	if s.Items != nil {
		paths = append(paths, unbounded(path, *s.Items.Schema)...)
	}
	if s.AdditionalProperties != nil { // no schema bounds the keys
		paths = append(paths, path)
	}
	for name, field := range s.Properties {
		paths = append(paths, unbounded(path+"."+name, field)...)
	}
	return paths
}

func covers(l admission.Limit, kind, path string) bool {
	field, ofPorts := strings.CutPrefix(l.Field, "a port in ")
	isPort := strings.HasSuffix(path, ".port") || strings.HasSuffix(path, ".ports")
	return l.Kind == kind && strings.HasPrefix(path+".", field+".") && (isPort || !ofPorts)
}

// TestEveryFieldOfASpecHasALimit leaves out the statuses, which no role but the manager's can write.
func TestEveryFieldOfASpecHasALimit(t *testing.T) {
	files, _ := filepath.Glob("../../../config/crd/bases/*.yaml")
	found := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		var crd apiextensionsv1.CustomResourceDefinition
		must(t, yaml.Unmarshal(text, &crd))
		for _, version := range crd.Spec.Versions {
			for _, path := range unbounded("spec", version.Schema.OpenAPIV3Schema.Properties["spec"]) {
				if found++; !slices.ContainsFunc(admission.Limits(), func(l admission.Limit) bool { return covers(l, crd.Spec.Names.Kind, path) }) {
					t.Errorf("%s of %s has no limit: give a new field one in its schema, and a released field one in admission/limits.go", path, crd.Spec.Names.Kind)
				}
			}
		}
	}
	if found == 0 {
		t.Error("no field was checked")
	}
}

func TestManualHasEveryLimit(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/sizes.md")
	must(t, err)
	rows := strings.Split(strings.NewReplacer("`", "", ",", "").Replace(strings.ToLower(string(text))), "\n")
	for _, l := range admission.Limits() {
		size := strconv.Itoa(l.Bytes) + " bytes"
		if l.Bytes%kib == 0 {
			size = fmt.Sprint(l.Bytes/kib, " kib")
		}
		if !slices.ContainsFunc(rows, func(row string) bool {
			return strings.HasPrefix(row, "|") && strings.Contains(row, strings.ToLower(strings.TrimPrefix(l.Field, "a port in "))) && strings.Contains(row, "| "+size)
		}) {
			t.Errorf("docs/reference/sizes.md lacks a row with %s and %s", l.Field, size)
		}
	}
}
