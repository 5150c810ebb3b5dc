// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package envtest_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// exampleOfManual matches a resource of Holdfast up to the end of its YAML document, code block or here-document.
var exampleOfManual = regexp.MustCompile("(?ms)^ *apiVersion: guard\\.holdfast\\.dev/v1alpha1\n.*?^ *(?:---|```|EOF)$")

// TestExamplesOfManualAreAccepted: readers apply the manual's resources as they are.
func TestExamplesOfManualAreAccepted(t *testing.T) {
	strict := client.WithFieldValidation(cluster.Client, metav1.FieldValidationStrict)
	examples := 0
	check := func(page string) {
		for _, text := range exampleOfManual.FindAllString(string(read(t, page)), -1) {
			examples++
			example := object(t, text[:strings.LastIndex(text, "\n")])
			example.SetNamespace(metav1.NamespaceDefault) // the client ignores it for a kind without namespaces
			if err := strict.Create(t.Context(), example, client.DryRunAll); client.IgnoreAlreadyExists(err) != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
	check("../../../README.md")
	err := filepath.WalkDir("../../../docs", func(page string, _ fs.DirEntry, err error) error {
		if filepath.Ext(page) == ".md" {
			check(page)
		}
		return err
	})
	if err != nil || examples < 10 {
		t.Fatalf("found only %d examples: %v", examples, err)
	}
}
