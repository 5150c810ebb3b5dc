// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// sentEvent is a reason with which one call sends an Event. kinds has Normal, Warning or both, and is empty if the call
// leaves that to the function that it calls.
type sentEvent struct {
	reason, position string
	kinds            []string
}

// eventReader finds the Events of one package. A call sends an Event if it has the Event's type and then its reason among
// its arguments, or if it calls a function that passes a parameter on as a reason.
type eventReader struct {
	source, api *goPackage
	// computed has the values of the reasons that are neither constants nor variables that hold constants, by their source text.
	computed map[string][]string
	// reasonAt says which argument of a function is a reason.
	reasonAt map[string]int
}

// eventsOf returns the Events that a package sends. It fails for a call whose reason it cannot tell.
func eventsOf(source, api *goPackage, computed map[string][]string) ([]sentEvent, error) {
	r := eventReader{source: source, api: api, computed: computed, reasonAt: map[string]int{"Eventf": 3}}
	for { // each pass may find functions that pass a reason on, whose calls the next pass reads
		known := len(r.reasonAt)
		var all []sentEvent
		for _, function := range source.functions {
			sent, err := r.read(function)
			if err != nil {
				return nil, err
			}
			all = append(all, sent...)
		}
		if len(r.reasonAt) == known {
			return all, nil
		}
	}
}

func (r eventReader) read(function *ast.FuncDecl) (sent []sentEvent, _ error) {
	for _, call := range nodesIn[*ast.CallExpr](function) {
		reason, kinds := r.reasonOf(call, function)
		if reason == nil {
			continue
		}
		text := types.ExprString(reason)
		if at := slices.Index(parameters(function.Type), text); at >= 0 {
			r.reasonAt[function.Name.Name] = at
			continue
		}
		if slices.ContainsFunc(nodesIn[*ast.FuncLit](function), func(f *ast.FuncLit) bool { return slices.Contains(parameters(f.Type), text) }) {
			continue // the callers of a closure name the type, and are found by it
		}
		position := r.source.files.Position(call.Pos()).String()
		reasons, isComputed := r.computed[text]
		if !isComputed {
			reasons = r.values(reason, function)
		}
		if !isComputed && len(reasons) == 0 {
			return nil, fmt.Errorf("%s: give this Event a constant reason, or list the values of %s in computedReasons of hack/reference", position, text)
		}
		for _, name := range reasons {
			sent = append(sent, sentEvent{reason: name, position: position, kinds: kinds})
		}
	}
	return sent, nil
}

// reasonOf returns the argument that is the reason of an Event, or nil if the call sends none.
func (r eventReader) reasonOf(call *ast.CallExpr, in *ast.FuncDecl) (reason ast.Expr, kinds []string) {
	for i := 1; i < len(call.Args); i++ {
		before := r.values(call.Args[i-1], in)
		if slices.Contains(before, "Normal") || slices.Contains(before, "Warning") {
			return call.Args[i], before
		}
	}
	callee := types.ExprString(call.Fun)
	at, sends := r.reasonAt[callee[strings.LastIndex(callee, ".")+1:]]
	if sends && at < len(call.Args) {
		return call.Args[at], nil
	}
	return nil, nil
}

// values returns the strings that an expression can be, or nothing if one of them is no constant.
func (r eventReader) values(expression ast.Expr, in *ast.FuncDecl) []string {
	ident, isIdent := expression.(*ast.Ident)
	if !isIdent || len(assignedTo(ident.Name, in)) == 0 {
		if value := r.constant(expression); value != "" {
			return []string{value}
		}
		return nil
	}
	var all []string
	for _, assigned := range assignedTo(ident.Name, in) {
		value := r.constant(assigned)
		if value == "" {
			return nil
		}
		all = append(all, value)
	}
	return all
}

// constant returns the value of a string literal, of a type of Events, or of a constant of this package or the API.
// Otherwise it returns "".
func (r eventReader) constant(expression ast.Expr) string {
	text := types.ExprString(expression)
	if kind, isKind := strings.CutPrefix(text, "corev1.EventType"); isKind {
		return kind
	}
	if _, isLiteral := expression.(*ast.BasicLit); isLiteral {
		return firstString(expression)
	}
	declaration := r.source.declared(text)
	if name, isOfAPI := strings.CutPrefix(text, "v1alpha1."); isOfAPI {
		declaration = r.api.declared(name)
	}
	if spec, isValue := declaration.(*ast.ValueSpec); isValue {
		return firstString(spec)
	}
	return ""
}

// assignedTo returns what a function assigns to a variable, also by ranging over a literal.
func assignedTo(name string, in *ast.FuncDecl) (assigned []ast.Expr) {
	for _, statement := range nodesIn[*ast.AssignStmt](in) {
		for i, left := range statement.Lhs {
			if types.ExprString(left) == name {
				assigned = append(assigned, statement.Rhs[min(i, len(statement.Rhs)-1)])
			}
		}
	}
	for _, loop := range nodesIn[*ast.RangeStmt](in) {
		if loop.Value == nil || types.ExprString(loop.Value) != name {
			continue
		}
		if list, isLiteral := loop.X.(*ast.CompositeLit); isLiteral {
			assigned = append(assigned, list.Elts...)
		} else {
			assigned = append(assigned, loop.X)
		}
	}
	return assigned
}

func parameters(function *ast.FuncType) (names []string) {
	for _, field := range function.Params.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}
