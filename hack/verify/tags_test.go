// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"regexp"
	"strings"
	"testing"
)

var (
	buildLine = regexp.MustCompile(`(?m)^//go:build (.*)$`)
	// knownTags are the constraints that make test, hack/tagged or a suite's own target selects.
	knownTags = regexp.MustCompile(`^(!?linux|(linux && )?(servers|integration|lab|extended)|servers && extended)$`)
)

// TestEveryTestHasATarget: a test with another constraint would silently run nowhere. It also checks that no test which
// starts an API server or a lab runs in go test ./... .
func TestEveryTestHasATarget(t *testing.T) {
	for _, file := range trackedFiles(t, "*_test.go") {
		source, constraint := read(t, file), "linux"
		if match := buildLine.FindStringSubmatch(source); match != nil {
			constraint = match[1]
		}
		needsCluster := strings.Contains(source, "envtest"+".Main(") || strings.Contains(source, "cluster"+".SetUp(")
		switch {
		case !knownTags.MatchString(constraint):
			t.Errorf("%s: no target selects %q: use one of the tags in test/README.md", file, constraint)
		case strings.HasSuffix(constraint, "linux") && needsCluster:
			t.Errorf("%s starts a cluster: give it one of the tags in test/README.md", file)
		}
	}
}
