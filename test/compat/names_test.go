// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// The flags of the witness come from its help, and it runs on Linux only.
//go:build linux

package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// constants returns the strings of the API package: conditions, reasons, labels, annotations, taints, finalizers, and
// values of fields.
func constants(t *testing.T, root string) inventory {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "api/v1alpha1/*.go"))
	if err != nil {
		t.Fatal(err)
	}
	found := inventory{}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range parsed.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
				addStrings(t, found, group)
			}
		}
	}
	return found
}

func addStrings(t *testing.T, to inventory, group *ast.GenDecl) {
	t.Helper()
	for _, spec := range group.Specs {
		spec := spec.(*ast.ValueSpec)
		for i, expression := range spec.Values {
			literal, ok := expression.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING || !spec.Names[i].IsExported() {
				continue
			}
			value, err := strconv.Unquote(literal.Value)
			if err != nil {
				t.Fatal(err)
			}
			to["v1alpha1."+spec.Names[i].Name] = value
		}
	}
}

// flags returns the flags of the two programs with their defaults, from their help.
func flags(t *testing.T, root string) inventory {
	t.Helper()
	found := inventory{}
	for _, program := range []string{"manager", "witness"} {
		help := exec.CommandContext(t.Context(), "go", "run", "./cmd/"+program, "-h")
		help.Dir = root
		for _, name := range []string{"POD_NAMESPACE", "POD_NAME", "NODE_NAME", "HOST_IP", "RELATED_IMAGE_WITNESS"} {
			help.Env = append(help.Environ(), name+"=")
		}
		text, err := help.CombinedOutput() // the package flag prints help as an error
		if err != nil {
			t.Fatalf("%s: %v\n%s", help, err, text)
		}
		for _, match := range flagHelp.FindAllStringSubmatch(string(text), -1) {
			byDefault := match[3]
			if byDefault == "" { // help does not print defaults that are false, zero or empty
				byDefault = map[bool]string{true: "false", false: "unset"}[match[2] == ""]
			}
			found[program+" --"+match[1]] = byDefault
		}
	}
	return found
}

// flagHelp matches the name of a flag, its type (none for a boolean), and its default at the end of the next line.
var flagHelp = regexp.MustCompile(`(?m)^  -(\S+)(.*)\n    \t.*?(?:\(default (.*)\))?$`)

// installedObjects returns the objects of config/default and those that it refers to.
func installedObjects(t *testing.T, root string) inventory {
	t.Helper()
	found := inventory{}
	addObjects(t, found, filepath.Join(root, "config/default"))
	return found
}

func addObjects(t *testing.T, to inventory, path string) {
	t.Helper()
	if info, err := os.Stat(path); err != nil {
		t.Fatal(err)
	} else if info.IsDir() {
		var kustomization struct{ Resources []string }
		parse(t, read(t, filepath.Join(path, "kustomization.yaml")), &kustomization)
		for _, resource := range kustomization.Resources {
			addObjects(t, to, filepath.Join(path, resource))
		}
		return
	}
	for _, document := range regexp.MustCompile(`(?m)^---$`).Split(read(t, path), -1) {
		var object struct {
			Kind     string
			Metadata struct{ Namespace, Name string }
		}
		if parse(t, document, &object); object.Kind != "" {
			to[strings.Join(strings.Fields(object.Kind+" "+object.Metadata.Namespace+" "+object.Metadata.Name), " ")] = "installed"
		}
	}
}

func parse(t *testing.T, text string, into any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), into); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// makeNames returns the targets of the Makefile, and the variables that a caller may set.
func makeNames(t *testing.T, root string) inventory {
	t.Helper()
	found := inventory{}
	for _, match := range makeName.FindAllStringSubmatch(read(t, filepath.Join(root, "Makefile")), -1) {
		found["make "+match[1]+match[2]] = "yes"
	}
	return found
}

var makeName = regexp.MustCompile(`(?m)^(?:([a-z][a-z0-9-]*):(?:[^=]|$)|([A-Z_]+) \?=)`)
