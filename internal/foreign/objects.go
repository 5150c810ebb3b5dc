// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package foreign

import "strings"

// maxName is the length of the longest name or API version in Kubernetes.
const maxName = 317

// ObjectName cuts a name that is too long to be one. The result does not keep the whole text in memory.
func ObjectName(name string) string {
	if len(name) <= maxName {
		return name
	}
	return strings.ToValidUTF8(name[:maxName-len("...")], "") + "..."
}

// Quoted returns somebody else's message as the end of a sentence.
func Quoted(message string) string {
	return strings.TrimSuffix(Cut(message, MaxMessage), ".")
}
