// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// changes names each value of before that after lacks or replaces. Both come from JSON. What after adds is not named.
func changes(at string, before, after any) (out []string) {
	if reflect.DeepEqual(before, after) {
		return nil
	}
	was, hadParts := partsOf(before)
	is, hasParts := partsOf(after)
	switch at = strings.TrimPrefix(at, "."); {
	case after == nil:
		return []string{"removes " + at}
	case !hadParts || !hasParts:
		return []string{fmt.Sprintf("changes %s from %.80s to %.80s", at, asJSON(before), asJSON(after))}
	}
	for _, key := range slices.Sorted(maps.Keys(was)) {
		list, _ := after.([]any)
		if strings.HasPrefix(key, "[#") && slices.ContainsFunc(list, func(part any) bool { return reflect.DeepEqual(part, was[key]) }) {
			continue // an entry without a name has only changed its place
		}
		out = append(out, changes(at+key, was[key], is[key])...)
	}
	return out
}

// partsOf returns the parts of an object or a list, by the next piece of their path. It is false for any other value.
func partsOf(value any) (map[string]any, bool) {
	parts := map[string]any{}
	switch value := value.(type) {
	case fields:
		for key, part := range value {
			parts["."+key] = part
		}
	case []any:
		for i, part := range value {
			name := nameInList(part)
			if _, taken := parts["["+name+"]"]; taken || name == "" {
				name += fmt.Sprint("#", i+1)
			}
			parts["["+name+"]"] = part
		}
	default:
		return nil, false
	}
	return parts, true
}

// nameInList returns what tells an entry from the others, or "".
func nameInList(entry any) string {
	if plain, is := entry.(string); is {
		return plain
	}
	object, _ := entry.(fields)
	field := func(key string) string { name, _ := object[key].(string); return name }
	return cmp.Or(field("nodeName"), field("name"), field("alert"), field("key"))
}
