// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestSpecListsExitCodes checks that docs/reference/plugin.md has a row for each exit code.
func TestSpecListsExitCodes(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/plugin.md")
	if err != nil {
		t.Fatal(err)
	}
	for code := range CodeCheckFailed + 1 {
		if !strings.Contains(string(page), fmt.Sprintf("\n| %d | ", code)) {
			t.Errorf("the page has no exit code %d", code)
		}
	}
	if rows := regexp.MustCompile(`\n\| \d+ \| `).FindAllString(string(page), -1); len(rows) != CodeCheckFailed+1 {
		t.Errorf("the page has %d exit codes, want %d", len(rows), CodeCheckFailed+1)
	}
}
