// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestChecksCannotReachPlan follows the arguments of every function in every list of checks through all their fields.
func TestChecksCannotReachPlan(t *testing.T) {
	if wayToPlan(reflect.TypeFor[*planner](), map[reflect.Type]bool{}) == "" {
		t.Fatal("the search does not even find the plan from the planner")
	}
	for _, group := range checkGroups {
		for field := range reflect.TypeOf(group.checks).Elem().Elem().Fields() {
			if field.Type.Kind() != reflect.Func {
				continue
			}
			for argument := range field.Type.Ins() {
				if way := wayToPlan(argument, map[reflect.Type]bool{}); way != "" {
					t.Errorf("%s of the checks %v can reach the plan: %s", field.Name, group.checks.names(), way)
				}
			}
		}
	}
}

// wayToPlan returns the types that lead to the plan, to a part of it, or to something that could hide it. It is empty if none do.
func wayToPlan(from reflect.Type, visited map[reflect.Type]bool) string {
	if visited[from] {
		return ""
	}
	visited[from] = true
	switch from {
	case reflect.TypeFor[Plan](), reflect.TypeFor[Action](), reflect.TypeFor[Refusal](), reflect.TypeFor[Failure]():
		return from.String()
	}
	var next []reflect.Type
	switch from.Kind() {
	case reflect.Func, reflect.Interface, reflect.Chan, reflect.UnsafePointer:
		return from.String()
	case reflect.Map:
		next = append(next, from.Key(), from.Elem())
	case reflect.Pointer, reflect.Slice, reflect.Array:
		next = append(next, from.Elem())
	case reflect.Struct:
		for field := range from.Fields() {
			next = append(next, field.Type)
		}
	}
	for _, to := range next {
		if way := wayToPlan(to, visited); way != "" {
			return from.String() + " > " + way
		}
	}
	return ""
}

// TestFactsAreOnlyRead looks for assignments to a field of the facts, which Go's types cannot forbid.
func TestFactsAreOnlyRead(t *testing.T) {
	paths, err := filepath.Glob("*.go")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no source files: %v", err)
	}
	files := token.NewFileSet()
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			var written []ast.Expr
			switch node := node.(type) {
			case *ast.AssignStmt:
				written = node.Lhs
			case *ast.IncDecStmt:
				written = []ast.Expr{node.X}
			}
			for _, target := range written {
				if field := factIn(target); field != "" {
					t.Errorf("%s writes to the facts' field %s", files.Position(target.Pos()), field)
				}
			}
		}
	}
}

// factIn returns the field of the facts of which an expression is a part, if any.
func factIn(target ast.Expr) string {
	switch target := target.(type) {
	case *ast.IndexExpr:
		return factIn(target.X)
	case *ast.SelectorExpr:
		if _, isFact := reflect.TypeFor[Facts]().FieldByName(target.Sel.Name); isFact && !isJournal(target.X) {
			return target.Sel.Name
		}
		return factIn(target.X)
	default:
		return ""
	}
}

// isJournal tells the attempts of a snapshot from those of the facts. A write through the facts is found at their field seen.
func isJournal(x ast.Expr) bool {
	field, is := x.(*ast.SelectorExpr)
	return is && field.Sel.Name == "Journal"
}
