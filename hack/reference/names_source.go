// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// goPackage is the source of a package, without its tests.
type goPackage struct {
	files        *token.FileSet
	comments     []*ast.CommentGroup
	declarations []goDeclaration
	// functions has the methods too.
	functions []*ast.FuncDecl
}

// goDeclaration is a constant, a variable or a function at the top level.
type goDeclaration struct {
	name string
	node ast.Node
}

// parseGoPackage reads a directory. After an error, the package has what was read until then.
func parseGoPackage(dir string) (*goPackage, error) {
	p := &goPackage{files: token.NewFileSet()}
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(paths) == 0 {
		return p, fmt.Errorf("%s has no Go files: run this at the top of the checkout", dir)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(p.files, path, nil, parser.ParseComments)
		if err != nil {
			return p, err
		}
		p.comments = append(p.comments, file.Comments...)
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.ValueSpec:
				p.declarations = append(p.declarations, goDeclaration{node.Names[0].Name, node})
			case *ast.FuncDecl:
				p.functions = append(p.functions, node)
				if node.Recv == nil {
					p.declarations = append(p.declarations, goDeclaration{node.Name.Name, node})
				}
			default:
				return true
			}
			return false
		})
	}
	return p, nil
}

// declared returns the declaration of a name, or nil.
func (p *goPackage) declared(name string) ast.Node {
	if i := slices.IndexFunc(p.declarations, func(d goDeclaration) bool { return d.name == name }); i >= 0 {
		return p.declarations[i].node
	}
	return nil
}

// matching returns the declarations whose names match a regular expression.
func (p *goPackage) matching(pattern string) []goDeclaration {
	wanted := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(p.declarations), func(d goDeclaration) bool { return !wanted.MatchString(d.name) })
}

// constantsOf returns the values of the string constants of a type, each after a prefix.
func (p *goPackage) constantsOf(typeName, prefix string) (values []string) {
	for _, d := range p.declarations {
		spec, isValue := d.node.(*ast.ValueSpec)
		if isValue && spec.Type != nil && types.ExprString(spec.Type) == typeName {
			values = append(values, prefix+firstString(spec))
		}
	}
	return values
}

// elements returns those of the first composite literal in the declaration of a name.
func (p *goPackage) elements(name string) []ast.Expr {
	if literals := nodesIn[*ast.CompositeLit](p.declared(name)); len(literals) > 0 {
		return literals[0].Elts
	}
	return nil
}

// above returns the comment on the lines right above a node, without the name of a declaration at its start.
func (p *goPackage) above(node ast.Node) string {
	at := p.files.Position(node.Pos())
	for _, c := range p.comments {
		begin, end := p.files.Position(c.Pos()), p.files.Position(c.End())
		if end.Filename != at.Filename || end.Line != at.Line-1 || begin.Column > at.Column {
			continue
		}
		if spec, ok := node.(*ast.ValueSpec); ok {
			return strings.TrimPrefix(c.Text(), spec.Names[0].Name+": ")
		}
		return c.Text()
	}
	return ""
}

// explanation returns the paragraphs for users in the comment on a name. If the node only refers to the name, by itself
// or as the first argument of a call, the comment is the one at the declaration.
func (p *goPackage) explanation(name string, node ast.Node) ([]string, error) {
	if call, ok := node.(*ast.CallExpr); ok && len(call.Args) > 0 {
		node = call.Args[0]
	}
	if reference, ok := node.(*ast.Ident); ok {
		node = p.declared(reference.Name)
	}
	if node == nil {
		return nil, fmt.Errorf("the declaration of %s was not found", name)
	}
	paragraphs := userParagraphs(p.above(node))
	if len(paragraphs) == 0 || remedyLabel.MatchString(paragraphs[0]) {
		return nil, fmt.Errorf("%s: explain %s in a comment above it, as hack/reference/names_text.go describes", p.files.Position(node.Pos()), name)
	}
	return paragraphs, nil
}

// placedMeaning is what a condition or a reason means in one place. with is the state that it comes with, if any.
type placedMeaning struct {
	name, place, with string
	paragraphs        []string
}

// meanings returns all meanings of the constants whose names match a regular expression.
func (p *goPackage) meanings(pattern string) (found []placedMeaning, _ error) {
	for _, d := range p.matching(pattern) {
		name := firstString(d.node)
		if name == "" {
			continue
		}
		paragraphs, err := p.explanation(name, d.node)
		if err != nil {
			return nil, err
		}
		if !placeLabel.MatchString(paragraphs[0]) {
			return nil, fmt.Errorf("%s: begin the comment on %s with the place where it appears, such as \"On an app, with Held=True:\"",
				p.files.Position(d.node.Pos()), name)
		}
		for _, paragraph := range paragraphs {
			if label := placeLabel.FindStringSubmatch(paragraph); label != nil {
				found = append(found, placedMeaning{name: name, place: label[1], with: label[2]})
				paragraph = paragraph[len(label[0]):]
			}
			last := &found[len(found)-1]
			last.paragraphs = append(last.paragraphs, paragraph)
		}
	}
	return found, nil
}

// firstString returns the value of the first string literal in a node, or "".
func firstString(node ast.Node) string {
	for _, literal := range nodesIn[*ast.BasicLit](node) {
		if value, err := strconv.Unquote(literal.Value); err == nil {
			return value
		}
	}
	return ""
}

// nodesIn returns the nodes of one type in the order of the source. root may be nil.
func nodesIn[T ast.Node](root ast.Node) (found []T) {
	if root == nil {
		return nil
	}
	for node := range ast.Preorder(root) {
		if wanted, ok := node.(T); ok {
			found = append(found, wanted)
		}
	}
	return found
}
