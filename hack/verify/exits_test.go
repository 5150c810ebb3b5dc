// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// irreversible has what the code of an act that cannot be undone looks like.
var irreversible = map[string]*regexp.Regexp{
	"records a proof":          regexp.MustCompile(`[sS]tatus\.Proof = `),
	"deletes by force":         regexp.MustCompile(`GracePeriodSeconds\(0\)`),
	"removes a hold":           regexp.MustCompile(`delete\(.*LabelHold\)|RemoveFinalizer\(.*Finalizer(Hold|Detach)\)`),
	"deletes an attachment":    regexp.MustCompile(`(?s)storagev1\.VolumeAttachment.*\.Delete\(`),
	"taints out of service":    regexp.MustCompile(`hoststate\.OutOfService\b`),
	"removes the fenced taint": regexp.MustCompile(`\[\]string\{.*TaintFenced`),
	"sets the fenced taint":    regexp.MustCompile(`writeTaints\(.*fencedTaint\(`),
	"evicts a held pod":        regexp.MustCompile(`GracePeriodSeconds\(max|SetMetaDataAnnotation\(.*AnnotationEvictable`),
	"lifts a ban":              regexp.MustCompile(`"fenceState":"|\.create\(ctx, \w+, unfenced`),
	"sets a ban":               regexp.MustCompile(`\.create\(ctx, \w+, fenced\)`),
	"commands a device":        regexp.MustCompile(`(driver|cleaner)\.(Isolate|Release|Reboot|CleanUp)\(`),
	"shuts a node down":        regexp.MustCompile(`Agents\.PowerOff\(`),
}

// harmless has the functions that only look like an exit, with the reason.
var harmless = map[string]string{
	"controllers/hostincident/release.go tryDeletions": "it sends a dry run",
	"controllers/guardconfig/act.go setLabel":          "its label protects a CRD",
	"internal/cluster/dryrun/writes.go send":           "its client sends only dry runs",
}

// TestOnlyExitsActIrreversibly adds to the compiler's check. That sees whether an exit gets a permit, but not whether new code
// goes to the client or a driver by itself.
func TestOnlyExitsActIrreversibly(t *testing.T) {
	takesPermit := regexp.MustCompile(`\bpermit\.\w+|\bOffOrder\b`)
	found := map[string]bool{}
	for path, p := range goList(t, []string{"GOOS=linux"}, "-json=ImportPath,Dir,GoFiles", "./cmd/manager") {
		if !within(path, module+"controllers", module+"internal", module+"engine", module+"cmd") {
			continue
		}
		for _, file := range p.GoFiles {
			for _, f := range functionsOf(t, filepath.Join(p.Dir, file)) {
				name := strings.TrimPrefix(path, module) + "/" + file + " " + f.name
				for act, code := range irreversible {
					if !code.MatchString(f.signature + f.body) {
						continue
					}
					found[act] = true
					found[name] = true
					if !takesPermit.MatchString(f.signature) && harmless[name] == "" {
						t.Errorf("%s %s, and takes no value of package permit", name, act)
					}
				}
			}
		}
	}
	for act := range irreversible {
		if !found[act] {
			t.Errorf("no function %s: does the pattern still fit the code?", act)
		}
	}
	for name := range harmless {
		if !found[name] {
			t.Errorf("%s is excused, but looks like no exit", name)
		}
	}
}

type function struct{ name, signature, body string }

func functionsOf(t *testing.T, path string) (all []function) {
	t.Helper()
	text, err := os.ReadFile(path) //nolint:gosec // a source file of the repository
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, text, 0)
	if err != nil {
		t.Fatal(err)
	}
	source := func(n ast.Node) string { return string(text[n.Pos()-file.FileStart : n.End()-file.FileStart]) }
	for _, declaration := range file.Decls {
		if f, is := declaration.(*ast.FuncDecl); is && f.Body != nil {
			all = append(all, function{f.Name.Name, source(f.Type.Params), source(f.Body)})
		}
	}
	return all
}
