// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package pages knows how the pages of the manual are addressed, and finds their examples.
package pages

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Address matches the address of a page from the top of the checkout, with or without an anchor.
var Address = regexp.MustCompile(`docs/[\w/-]+\.md(#[\w-]+)?`)

var (
	headingLine = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor = regexp.MustCompile(`[^\w -]`)
	codeBlock   = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```")
)

// Heading returns the heading to which GitHub gives an anchor, or the page's title if the anchor is empty.
func Heading(page, anchor string) (heading string, found bool) {
	for _, line := range headingLine.FindAllStringSubmatch(page, -1) {
		if anchor == "" || anchor == strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(line[1]), ""), " ", "-") {
			return line[1], true
		}
	}
	return "", false
}

// AnyLanguage matches every block of code that names its language.
const AnyLanguage = ""

// Blocks returns a page's blocks of code in a language.
func Blocks(page, language string) (all []string) {
	for _, b := range codeBlock.FindAllStringSubmatch(page, -1) {
		if language == AnyLanguage || b[1] == language {
			all = append(all, b[2])
		}
	}
	return all
}

// Block returns the only block of code in a language that contains the words.
func Block(page, language, words string) (string, error) {
	found := slices.DeleteFunc(Blocks(page, language), func(b string) bool { return !strings.Contains(b, words) })
	if len(found) != 1 {
		return "", fmt.Errorf("the page has %d blocks of code with %q, want one", len(found), words)
	}
	return found[0], nil
}
