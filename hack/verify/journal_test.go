// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const apiPackage = module + "api/v1alpha1"

// forPeople are the fields of an incident's status that people read, and no decision about a host does.
// engine/report may change them.
var forPeople = []string{"Conditions", "Verdict", "Since", "Doing", "Next", "Steps", "Findings", "Evidence", "InEnforce", "Apps", "ProofSummary",
	"WritesAtRiskSince", "StaleReplicas", "VolumeSetBack", "Cause", "LastReportAt", "NextReportAt", "Outcome"}

// TestOnlyJournalChangesIncidents checks all code of the programs that know the API.
// It then shows on planted code that the check can fail.
func TestOnlyJournalChangesIncidents(t *testing.T) {
	packages := goList(t, nil, "-export", "-json=ImportPath,Deps,Dir,GoFiles,Export", "./cmd/manager", "./cmd/kubectl-guard")
	c := newJournalCheck(t, packages)
	for path, p := range packages {
		if path != apiPackage && !slices.Contains(p.Deps, apiPackage) {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			files = append(files, c.parse(filepath.Join(p.Dir, name), nil))
		}
		for _, change := range c.forbiddenChanges(path, files...) {
			t.Errorf("%s, which is part of an incident's journal: add a method to engine/journal for that", change)
		}
	}
	for _, planted := range plantedChanges {
		source := fmt.Sprintf(`package p; import ("slices"; api %q); var _ = slices.Max[[]int]; func f(h *api.HostIncident) { %s }`,
			apiPackage, planted.code)
		if found := c.forbiddenChanges(module+planted.in, c.parse("planted.go", source)); (len(found) > 0) != planted.forbidden {
			t.Errorf("%s in %s: forbidden is %t, and the check finds %q", planted.code, planted.in, planted.forbidden, found)
		}
	}
}

var plantedChanges = []struct {
	in, code  string
	forbidden bool
}{
	{"controllers", `h.Status.Step = ""`, true},
	{"controllers", `h.Status.Next = ""`, true},
	{"controllers", `h.Status = api.HostIncidentStatus{}`, true},
	{"controllers", `h.Status.PowerBack.Commands++`, true},
	{"controllers", `h.Status.Distrusted[0] = ""`, true},
	{"controllers", `h.Status.Conditions[0].Reason = ""`, true},
	{"controllers", `ban := &h.Status.AfterProof.Bans[0]; ban.State = ""`, true},
	{"controllers", `all := h.Status.Attempts; all[0] = api.Attempt{}`, true},
	{"controllers", `proof := h.Status.Proof; *proof = api.Proof{}`, true},
	{"controllers", `step := &h.Status.Step; *step = ""`, true},
	{"controllers", `slices.Reverse(h.Status.Attempts[1:])`, true},
	{"controllers", `new(api.Proof).DeepCopyInto(h.Status.Proof)`, true},
	{"controllers", `a := &h.Status.Attempts[0]; h.Name = a.ID`, false},
	{"controllers", `new(api.GuardConfig).Status.Conditions = h.Status.Conditions`, false},
	{"engine/report", `h.Status.Pods[0].ReleasedAt = nil`, true},
	{"engine/report", `status := &h.Status; *status = api.HostIncidentStatus{}`, true},
	{"engine/report", `h.Status.Findings[0].Because = ""`, false},
	{"engine/journal", `h.Status.Proof = nil`, false},
}

// journalCheck finds changes of an incident's status by their types. It does not follow a slice or a pointer of a type from
// outside the API, such as []string, once that is in a variable.
type journalCheck struct {
	*testing.T
	positions *token.FileSet
	importer  types.Importer
}

func newJournalCheck(t *testing.T, packages map[string]pkg) journalCheck {
	positions := token.NewFileSet()
	compiled := func(path string) (io.ReadCloser, error) { return os.Open(packages[path].Export) }
	return journalCheck{t, positions, importer.ForCompiler(positions, "gc", compiled)}
}

func (c journalCheck) parse(name string, source any) *ast.File {
	file, err := parser.ParseFile(c.positions, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		c.Fatal(err)
	}
	return file
}

// forbiddenChanges says where the files of a package change what that package may not.
func (c journalCheck) forbiddenChanges(path string, files ...*ast.File) (found []string) {
	if path == module+"engine/journal" {
		return nil
	}
	parts := statusParts{Info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}},
		fields: map[types.Object]string{}, structs: map[types.Type]string{}}
	api, err := (&types.Config{Importer: c.importer}).Check(path, c.positions, files, parts.Info)
	if err == nil && path != apiPackage {
		api, err = c.importer.Import(apiPackage)
	}
	if err != nil {
		c.Fatal(err)
	}
	status, _, _ := types.LookupFieldOrMethod(api.Scope().Lookup("HostIncident").Type(), true, api, "Status")
	parts.add(status, wholeStatus)
	for _, file := range slices.DeleteFunc(files, ast.IsGenerated) {
		for node := range ast.Preorder(file) {
			for _, target := range parts.changedBy(node) {
				if part := parts.of(target); part != "" && (path != module+"engine/report" || !slices.Contains(forPeople, part)) {
					found = append(found, fmt.Sprintf("%s changes %s", c.positions.Position(target.Pos()), types.ExprString(target)))
				}
			}
		}
	}
	return found
}

const wholeStatus = "Status"

// statusParts has, for each field and struct within an incident's status, the field of the status that it belongs to.
type statusParts struct {
	*types.Info
	fields  map[types.Object]string
	structs map[types.Type]string
}

func (s statusParts) add(field types.Object, part string) {
	s.fields[field] = part
	inner := field.Type()
	if container, ok := inner.(interface{ Elem() types.Type }); ok {
		inner = container.Elem()
	}
	nested, ok := inner.Underlying().(*types.Struct)
	if !ok || !strings.HasPrefix(inner.String(), apiPackage) {
		return
	}
	s.structs[inner] = part
	for member := range nested.Fields() {
		if part == wholeStatus {
			s.add(member, member.Name())
		} else {
			s.add(member, part)
		}
	}
}

// changesArgument matches the functions that change their first argument in place.
var changesArgument = regexp.MustCompile(
	`^(clear|copy|delete)$|^sort\.|^slices\.(Sort(Stable)?|Reverse|Delete|Compact|Insert|Replace)(Func)?$|\.DeepCopyInto$`)

// changedBy returns what a node changes, or may let others change.
func (s statusParts) changedBy(node ast.Node) []ast.Expr {
	switch n := node.(type) {
	case *ast.AssignStmt:
		return n.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	case *ast.UnaryExpr:
		// A pointer to one of the status's own structs may serve for reading: its type shows any change through it.
		if n.Op == token.AND && s.structs[s.TypeOf(n.X)] == "" {
			return []ast.Expr{n.X}
		}
	case *ast.CallExpr:
		if changesArgument.MatchString(types.ExprString(n.Fun)) {
			return n.Args[:1]
		}
	}
	return nil
}

// of returns the field of the status that an expression is part of, or an empty string.
func (s statusParts) of(target ast.Expr) string {
	switch e := ast.Unparen(target).(type) {
	case *ast.SelectorExpr:
		return cmp.Or(s.fields[s.Uses[e.Sel]], s.of(e.X))
	case *ast.IndexExpr:
		return cmp.Or(s.structs[s.TypeOf(e)], s.of(e.X))
	case *ast.StarExpr:
		return cmp.Or(s.structs[s.TypeOf(e)], s.of(e.X))
	case *ast.SliceExpr:
		return s.of(e.X)
	default:
		return ""
	}
}
