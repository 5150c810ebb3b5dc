// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestConditionsAreUsed: conditions and reasons are part of the API, so code must set each. make docs checks that each is
// explained.
func TestConditionsAreUsed(t *testing.T) {
	declared := map[string]string{}
	for _, file := range trackedFiles(t, "api/v1alpha1/*.go") {
		for _, match := range conditionOrReason.FindAllStringSubmatch(read(t, file), -1) {
			declared[match[1]] = match[2]
		}
	}
	if len(declared) < 40 {
		t.Fatalf("found only %d constants: does this test still read the right files?", len(declared))
	}
	used := selections(t, "v1alpha1", "controllers", "internal", "engine", "cmd", "admission")
	for _, match := range conditionOrReason.FindAllStringSubmatch(read(t, "engine/forecast/detach.go"), -1) {
		used[match[1]] = used[match[1]] || declared[match[1]] == match[2] // the engine has its own constants for these
	}
	for name, value := range declared {
		ofProof := slices.ContainsFunc(evidence.ProofKinds(), func(kind evidence.ProofKind) bool { return kind.Reason() == value })
		if !used[name] && !ofProof && !slices.Contains(retired, name) {
			t.Errorf("nothing sets v1alpha1.%s: use it or remove it", name)
		}
	}
}

// retired are the reasons of stored objects that this version no longer sets.
var retired = []string{"ReasonStoragePodsEvicted"}

var conditionOrReason = regexp.MustCompile(`(?m)^(?:\t|const )((?:Condition|Reason)\w+) += "(\w*)`)

// selections returns every X of qualifier.X in the code of some directories, without tests.
func selections(t *testing.T, qualifier string, directories ...string) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, directory := range directories {
		err := filepath.WalkDir(filepath.Join(root, directory), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			parsed, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				return err
			}
			ast.Inspect(parsed, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					if x, ok := s.X.(*ast.Ident); ok && x.Name == qualifier {
						found[s.Sel.Name] = true
					}
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}
