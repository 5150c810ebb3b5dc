// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestPlanHasNoWords finds a sentence by its spaces. A panic is for whoever changes the code.
func TestPlanHasNoWords(t *testing.T) {
	paths, err := filepath.Glob("../../engine/plan/*.go")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no source files: %v", err)
	}
	files := token.NewFileSet()
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if text, is := node.(*ast.BasicLit); is && strings.Contains(text.Value, " ") && !strings.HasPrefix(text.Value, `"plan: `) {
				t.Errorf("%s: move %s to engine/advice", files.Position(text.Pos()), text.Value)
			}
		}
	}
}
