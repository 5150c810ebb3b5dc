// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^):]+)\)`)
	codeSpan     = regexp.MustCompile("`[^`\n]+`") // a pattern in it may look like a link
	pageName     = regexp.MustCompile(`docs/[\w/-]+\.md(#[\w-]+)?`)
	headingLine  = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor  = regexp.MustCompile(`[^\w -]`)
)

// TestDocsLinksResolve checks the links between pages, and the pages that code and manifests name.
func TestDocsLinksResolve(t *testing.T) {
	for _, file := range trackedFiles(t, ":!test/compat/testdata", ":!*.png", ":!*.csv") {
		if !strings.HasSuffix(file, ".md") {
			for _, target := range pageName.FindAllString(read(t, file), -1) {
				checkLink(t, file, target)
			}
			continue
		}
		for _, link := range markdownLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(read(t, file), ""), -1) {
			if strings.HasPrefix(link[1], "#") {
				checkLink(t, file, file+link[1])
			} else {
				checkLink(t, file, path.Join(path.Dir(file), link[1]))
			}
		}
	}
}

func checkLink(t *testing.T, from, target string) {
	t.Helper()
	file, anchor, _ := strings.Cut(target, "#")
	if _, err := os.Stat(filepath.Join(root, file)); err != nil {
		t.Errorf("%s refers to %s, which does not exist", from, file)
		return
	}
	if anchor == "" {
		return
	}
	for _, heading := range headingLine.FindAllStringSubmatch(read(t, file), -1) {
		if anchor == strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-") {
			return
		}
	}
	t.Errorf("%s refers to %s, but that page has no such heading", from, target)
}
