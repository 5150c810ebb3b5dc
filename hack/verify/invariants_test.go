// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestInvariantsNameRealTests checks that every test and mutant that docs/contributing/invariants.md names exists.
func TestInvariantsNameRealTests(t *testing.T) {
	t.Parallel()
	page := read(t, "docs/contributing/invariants.md")
	var tests strings.Builder
	for _, file := range trackedFiles(t, "*_test.go") {
		tests.WriteString(read(t, file))
	}
	for _, name := range regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(page, -1) {
		if !strings.Contains(tests.String(), "func "+name[1]+"(") {
			t.Errorf("docs/contributing/invariants.md names %s, which is no test", name[1])
		}
	}
	for _, line := range strings.Split(page, "\n") {
		cells := strings.Split(line, "|")
		if len(cells) < 5 {
			continue
		}
		for _, name := range regexp.MustCompile("`([a-z0-9-]+)`").FindAllStringSubmatch(cells[len(cells)-2], -1) {
			if _, err := os.Stat(filepath.Join(root, "test/mutants", name[1]+".patch")); err != nil {
				t.Errorf("docs/contributing/invariants.md names the mutant %s, which has no patch", name[1])
			}
		}
	}
}
