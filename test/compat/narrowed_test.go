// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/utils/ptr"
)

// narrowed returns how the schema of a field accepts less than before, or has another meaning.
func narrowed(t *testing.T, path string, before, now inventory) []string {
	t.Helper()
	then, today := schema(t, before[path]), schema(t, now[path])
	dot := strings.LastIndex(path, ".")
	parent, has := before[parentOf(path)]
	wasRequired := has && slices.Contains(schema(t, parent).Required, path[dot+1:])
	if strings.HasSuffix(path, ".status") && then.Default == nil {
		today.Default = nil // no user writes a status
	}
	if wasRequired {
		then.Default = today.Default // every valid object had the field
	}
	for _, value := range then.Enum { // the listed values had their own lengths
		if n := int64(len(value.Raw) - len(`""`)); then.Type == "string" {
			then.MinLength, then.MaxLength = ptr.To(min(n, ptr.Deref(then.MinLength, n))), ptr.To(max(n, ptr.Deref(then.MaxLength, n)))
		}
	}
	changes := slices.Concat(changedMeaning(then, today), changedBounds(then, today))
	for _, value := range then.Enum {
		if len(today.Enum) > 0 && !slices.ContainsFunc(today.Enum, func(v apiextensionsv1.JSON) bool { return same(&v, &value) }) {
			changes = append(changes, fmt.Sprintf("the value %s is no longer allowed", value.Raw))
		}
	}
	if len(then.Enum) == 0 && len(today.Enum) > 0 {
		changes = append(changes, "only listed values are allowed now")
	}
	for _, name := range today.Required {
		if !slices.Contains(then.Required, name) && schema(t, now[path+"."+name]).Default == nil {
			changes = append(changes, "the field "+name+" is required now, and has no default")
		}
	}
	return changes
}

func schema(t *testing.T, text string) apiextensionsv1.JSONSchemaProps {
	t.Helper()
	var parsed apiextensionsv1.JSONSchemaProps
	if err := json.Unmarshal([]byte(text), &parsed); err != nil {
		t.Fatalf("schema %s: %v", text, err)
	}
	return parsed
}

// changedMeaning compares the parts that must stay the same.
func changedMeaning(then, today apiextensionsv1.JSONSchemaProps) []string {
	var changes []string
	anyOfType := func(s apiextensionsv1.JSONSchemaProps) bool {
		return reflect.DeepEqual(s, apiextensionsv1.JSONSchemaProps{Type: then.Type})
	}
	for _, c := range []struct {
		what        string
		then, today any
		allowed     bool
	}{
		{"type", then.Type, today.Type, today.Type == "" && slices.ContainsFunc(today.AnyOf, anyOfType)},
		{"format", then.Format, today.Format, today.Format == "" || then.Format == "int32" && today.Format == "int64"},
		{"default", text(then.Default), text(today.Default), same(then.Default, today.Default)},
		{"pattern", then.Pattern, today.Pattern, today.Pattern == ""},
		{"nullable", then.Nullable, today.Nullable, today.Nullable},
		{"x-kubernetes-int-or-string", then.XIntOrString, today.XIntOrString, false},
		{"x-kubernetes-list-type", value(then.XListType), value(today.XListType), false},
		{"x-kubernetes-list-map-keys", then.XListMapKeys, today.XListMapKeys, false},
		{"x-kubernetes-map-type", value(then.XMapType), value(today.XMapType), false},
	} {
		if !c.allowed && !reflect.DeepEqual(c.then, c.today) {
			changes = append(changes, fmt.Sprintf("%s was %q and is %q", c.what, c.then, c.today))
		}
	}
	return changes
}

// changedBounds compares the numeric limits of a value.
func changedBounds(then, today apiextensionsv1.JSONSchemaProps) []string {
	var changes []string
	for _, c := range []struct {
		what        string
		then, today *float64
		upper       bool
	}{
		{"minimum", then.Minimum, today.Minimum, false},
		{"maximum", then.Maximum, today.Maximum, true},
		{"minLength", number(then.MinLength), number(today.MinLength), false},
		{"maxLength", number(then.MaxLength), number(today.MaxLength), true},
		{"minItems", number(then.MinItems), number(today.MinItems), false},
		{"maxItems", number(then.MaxItems), number(today.MaxItems), true},
		{"minProperties", number(then.MinProperties), number(today.MinProperties), false},
		{"maxProperties", number(then.MaxProperties), number(today.MaxProperties), true},
	} {
		switch {
		case c.today == nil:
		case c.then == nil:
			changes = append(changes, fmt.Sprintf("%s is %v now, and there was none", c.what, *c.today))
		case c.upper && *c.today < *c.then, !c.upper && *c.today > *c.then:
			changes = append(changes, fmt.Sprintf("%s was %v and is %v", c.what, *c.then, *c.today))
		}
	}
	return changes
}

func number(n *int64) *float64 {
	if n == nil {
		return nil
	}
	f := float64(*n)
	return &f
}

func value(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func text(v *apiextensionsv1.JSON) string {
	if v == nil {
		return "none"
	}
	return string(v.Raw)
}

// same compares values without regard to their formatting.
func same(a, b *apiextensionsv1.JSON) bool {
	if a == nil || b == nil {
		return a == b
	}
	var x, y any
	return json.Unmarshal(a.Raw, &x) == nil && json.Unmarshal(b.Raw, &y) == nil && reflect.DeepEqual(x, y)
}
