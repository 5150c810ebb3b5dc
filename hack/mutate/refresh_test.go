// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const samplePatch = `# takes away: the check
diff --git a/a.go b/a.go
--- a/a.go
+++ b/a.go
@@ -1,4 +1,4 @@
 func release() {
-	if proven {
+	if true {
 		remove()
 	}
`

// TestMerge changes the code under a patch, and has git apply the merged one.
func TestMerge(t *testing.T) {
	const same, other = "func release() {\n\tif proven {\n\t\tremove()\n\t}\n", "func report() {\n\tif proven {\n\t\tsay()\n\t}\n"
	for name, c := range map[string]struct {
		a, b string
		// want is in the mutated code, or in the error.
		want string
	}{
		"the line before has changed":  {a: strings.Replace(same, "release", "free", 1), want: "func free() {\n\tif true {"},
		"it has moved to another file": {a: other, b: same, want: "func release() {\n\tif true {"},
		"it is indented anew":          {a: strings.ReplaceAll(same, "\n\t", "\n\t\t"), want: "if true {\n\t\t\tremove()"},
		"it is gone":                   {a: strings.Replace(same, "proven", "sure", 1), want: "are gone"},
		"it could be either":           {a: other + other, want: "in 2 places"},
	} {
		t.Run(name, func(t *testing.T) {
			merged, err := merge(samplePatch, map[string][]string{"a.go": slices.Collect(strings.Lines(c.a)), "b.go": slices.Collect(strings.Lines(c.b))})
			if err != nil {
				if !strings.Contains(err.Error(), c.want) {
					t.Errorf("%v, want %q", err, c.want)
				}
				return
			}
			dir := t.TempDir()
			for name, text := range map[string]string{"a.go": c.a, "b.go": c.b, "old.patch": samplePatch, "merged.patch": merged} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if err := check(dir, []mutant{{name: "old", patch: "old.patch"}, {name: "merged", patch: "merged.patch"}}); err == nil || !strings.HasSuffix(err.Error(), ": old") {
				t.Fatalf("the check says %v, want the old patch alone named", err)
			}
			if _, err := output(dir, "git", "apply", "merged.patch"); err != nil {
				t.Fatal(err)
			}
			if got, _ := output(dir, "cat", "a.go", "b.go"); !strings.Contains(got, c.want) || !strings.HasPrefix(merged, "# takes away") {
				t.Errorf("the patch\n%s\ngives\n%s", merged, got)
			}
		})
	}
}
