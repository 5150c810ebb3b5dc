// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"
)

const lawsDir = "test/model/laws"

const exceptionsIntroduction = `# Exceptions of the second law

Holdfast's second law is that an application is never worse off than with Kubernetes alone. The tests play each failure in a
model, with Holdfast and without it, and the first two tables have the only cases in which they accept a worse outcome.
The [limits](../limits.md) say which of them to plan for.
`

// exceptionsPage has a row for each exception that the tests of the second law allow.
func exceptionsPage() (string, error) {
	laws, err := parseGoPackage(lawsDir)
	if err != nil {
		return "", err
	}
	page := exceptionsIntroduction
	for _, list := range []struct{ variable, heading string }{
		{"exceptions", "An application is down for longer"},
		{"endpointExceptions", "A Service keeps a pod that does not serve"},
		{"Unmodelled", "Cases that the model does not play"},
	} {
		rows, err := exceptionRows(laws, list.variable)
		if err != nil {
			return "", err
		}
		page += "\n## " + list.heading + "\n\n| What happens | Why Holdfast accepts that | What ends it |\n|---|---|---|\n" + rows
	}
	return page, nil
}

func exceptionRows(laws *goPackage, variable string) (rows string, err error) {
	for _, element := range laws.elements(variable) {
		what, rest, hasReason := strings.Cut(laws.above(element), "\n\nWhy: ")
		why, end, hasEnd := strings.Cut(rest, "\n\nWhat ends it: ")
		if !hasReason || !hasEnd {
			return "", fmt.Errorf(`%s: an exception needs a comment with three paragraphs: what happens, "Why: " and "What ends it: "`,
				laws.files.Position(element.Pos()))
		}
		rows += fmt.Sprintf("| %s | %s | %s |\n", cell(what), cell(why), cell(strings.TrimSpace(end)))
	}
	if rows == "" {
		return "", fmt.Errorf("%s has no list %s", lawsDir, variable)
	}
	return rows, nil
}
