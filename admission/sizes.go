// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"strings"
)

// tooLarge: An object of Holdfast's kinds cannot be created with a field that exceeds its limit, and no field can grow past its
// limit.
//
// Remedy: Shorten the field that the message names. An object that was stored earlier can still be edited, shrunk and deleted.
// See docs/reference/sizes.md.
var tooLarge = rule{name: "TooLarge", operations: on(create, update)}

// sizes returns the policy for the limits. It fails open, because the manager copes with an object that exceeds them.
func sizes(id Identity) policy {
	p := policy{
		name:           "holdfast-sizes",
		match:          ownKinds(tooLarge.operations, "*"), // without subresources, through which these fields cannot be changed
		matchCondition: "!(" + requestedBy(id.Username()) + ")",
		variables:      []variable{{"stamp", "''"}},
		failsOpen:      true,
	}
	for i, l := range limits {
		name := fmt.Sprintf("size%d", i)
		p.variables = append(p.variables, variable{name, strings.ReplaceAll(l.cel, "ROOT", "dyn(object)")})
		p.rules = append(p.rules, l.rule("variables."+name))
	}
	return p
}

// rule returns the rule of a limit. size is an expression for the size after the request.
func (l Limit) rule(size string) rule {
	before := strings.ReplaceAll(l.cel, "ROOT", "dyn(oldObject)")
	tolerated := size + " <= " + before
	if l.growsWithEdits {
		tolerated = fmt.Sprintf("%s > %d", before, l.Bytes)
	}
	r := tooLarge
	r.allow = fmt.Sprintf("%s <= %d || (request.operation == 'UPDATE' && %s)", size, l.Bytes, tolerated)
	if l.Kind != "" {
		r.allow = "request.kind.kind != " + quote(l.Kind) + " || " + r.allow
	}
	r.message = quote(l.Field+" has ") + " + string(" + size + ") + " + quote(" bytes, "+l.advice())
	return r
}
