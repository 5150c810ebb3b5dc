// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// says reports whether one of the lines on standard output is this one.
func (r Result) says(line string) bool {
	return slices.ContainsFunc(strings.Split(r.Output, "\n"), func(l string) bool { return strings.TrimSpace(l) == line })
}

// words returns the output on one line.
func (r Result) words() string { return foreign.Text(r.Output) }

// loginFailed reports whether the agent could not connect or not log in. Agents give the cause only together with the password.
func (r Result) loginFailed() bool {
	return strings.Contains(r.Output+r.Errors, "Unable to connect/login")
}

// failure describes an unusable answer.
func (r Result) failure(c Call) string {
	words := cmp.Or(foreign.Text(r.Output+"\n"+r.Errors), "nothing")
	if r.loginFailed() {
		words += " (check the address and the Secret, that the device's certificate is trusted, and for SSH that the Secret's key known_hosts has its present host key: docs/guides/fence-agents.md)"
	}
	return fmt.Sprintf("%s %s ended with exit code %d and said: %s", c.Agent, c.Action, r.Exit, words)
}
