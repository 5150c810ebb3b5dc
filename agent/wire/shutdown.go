// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"strings"
	"time"
)

// AnnotationShutdown of the Lease of a host is its latest [Shutdown]. It is absent if the agent was never notified of
// one.
const AnnotationShutdown = "guard.holdfast.dev/shutdown"

// Shutdown is the state of a host's shutdown in its Lease: announced, called off, or only a sleep. The zero value means none of them.
type Shutdown struct {
	Announced, CalledOff, Asleep bool
	// BootID is the boot that is to end.
	BootID string
	// At is when the agent was notified, by the host's own clock. For a sleep, it is when logind stops waiting.
	At time.Time
}

// String returns "Announced", "CalledOff" or "Asleep", the time and the boot ID, separated by spaces. It is empty for the zero
// value.
func (s Shutdown) String() string {
	word := ""
	switch {
	case s.Announced:
		word = "Announced"
	case s.CalledOff:
		word = "CalledOff"
	case s.Asleep:
		word = "Asleep"
	default:
		return ""
	}
	return word + " " + s.At.UTC().Format(time.RFC3339) + " " + s.BootID
}

// ParseShutdown parses the output of String. It returns the zero value for anything else.
func ParseShutdown(text string) Shutdown {
	words := strings.Split(text, " ")
	if len(words) != 3 || words[2] == "" {
		return Shutdown{}
	}
	at, err := time.Parse(time.RFC3339, words[1])
	s := Shutdown{Announced: words[0] == "Announced", CalledOff: words[0] == "CalledOff", Asleep: words[0] == "Asleep", BootID: words[2], At: at}
	if err != nil || s.String() == "" {
		return Shutdown{}
	}
	return s
}
