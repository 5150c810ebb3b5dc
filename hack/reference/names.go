// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/template"
)

// namesTemplate has the page's own prose. It calls the exported methods of nameIndex for the tables.
//
//go:embed names.tmpl
var namesTemplate string

// nameIndex has the code that declares and explains the names.
type nameIndex struct {
	api, plan, advice, verdict, admission *goPackage
	conditions                            []placedMeaning
	// reasons are those that no table has shown yet.
	reasons []placedMeaning
}

// namesPage returns the index of the names that users meet. It fails if the code does not explain one of them.
func namesPage() (string, error) {
	index, err := readNames()
	if err != nil {
		return "", err
	}
	layout, err := template.New("names.tmpl").Parse(namesTemplate)
	if err != nil {
		return "", err
	}
	var page strings.Builder
	if err := layout.Execute(&page, index); err != nil {
		return "", err
	}
	if len(index.reasons) > 0 {
		left := index.reasons[0]
		return "", fmt.Errorf("no table takes the reason %s with the place %q: hack/reference/names.tmpl has the places", left.name, left.place)
	}
	return page.String(), nil
}

func readNames() (*nameIndex, error) {
	var problems []error
	parse := func(dir string) *goPackage {
		p, err := parseGoPackage(dir)
		problems = append(problems, err)
		return p
	}
	meanings := func(p *goPackage, pattern string) []placedMeaning {
		found, err := p.meanings(pattern)
		problems = append(problems, err)
		return found
	}
	x := &nameIndex{api: parse("api/v1alpha1"), plan: parse("engine/plan"), advice: parse("engine/advice"),
		verdict: parse("engine/verdict"), admission: parse("admission")}
	x.conditions = slices.Concat(meanings(x.api, `^(Node|Kind)?Condition[A-Z]`), meanings(parse("controllers/remediation"), `^condition[A-Z]`))
	x.reasons = slices.Concat(meanings(x.api, `^Reason[A-Z]`), meanings(parse("engine/forecast"), `^Reason[A-Z]`))
	return x, errors.Join(problems...)
}
