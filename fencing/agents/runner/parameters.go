// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
)

// knownHosts is the key of a Secret that has SSH host keys. It is no parameter: the image's configuration of ssh names its file.
const knownHosts = "known_hosts"

// input returns what the agent reads on standard input. Files from the Secret are written to dir, which only this call
// uses.
func input(m metadata, action string, public, secret map[string]string, dir string) (string, error) {
	all := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(public)) {
		if agents.IsPassword(name) || agents.IsFile(name) {
			return "", fmt.Errorf("%w: options.%s is set in the FencingProfile: move it to the Secret, under the key %s", fencing.ErrInvalidTarget, name, name)
		}
		if err := m.check(name, public[name]); err != nil {
			return "", fmt.Errorf("%w: options.%s: %w", fencing.ErrInvalidTarget, name, err)
		}
		all[name] = public[name]
	}
	for _, name := range slices.Sorted(maps.Keys(secret)) {
		value := secret[name]
		if name == knownHosts || agents.IsFile(name) && m.knows(name) {
			file := filepath.Join(dir, name)
			text := strings.ReplaceAll(value, "\r\n", "\n") + "\n" // ssh takes no key with other line ends, or without the last one
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				return "", fmt.Errorf("%w: write %s from the Secret: %w", fencing.ErrUnreachable, name, err)
			}
			if value = file; name == knownHosts {
				continue
			}
		}
		if err := m.check(name, value); err != nil {
			return "", fmt.Errorf("%w: key %s: %w", fencing.ErrSecretMalformed, name, err)
		}
		all[name] = value
	}
	all["action"] = action
	if m.knows("skip_race_check") {
		all["skip_race_check"] = "1" // without it, fence_aws sends no command unless it finds its own instance running
	}
	var lines strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if value, given := m.write(name, all[name]); given {
			fmt.Fprintf(&lines, "%s=%s\n", name, value)
		}
	}
	return lines.String(), nil
}

// check returns an error if the agent does not know the parameter, or would misread its value.
func (m metadata) check(name, value string) error {
	why := agents.ReasonAgainst(name)
	switch {
	case why != "":
		return fmt.Errorf("this parameter is not allowed, because %s: remove it", why)
	case !m.knows(name):
		return fmt.Errorf("%s has no such parameter: it has %s", m.Name, strings.Join(m.names(), ", "))
	case strings.ContainsAny(value, "\r\n\x00"):
		return fmt.Errorf("the value has a line break, which would begin another parameter: remove it")
	case name == "plug" && strings.Contains(value, ","):
		return fmt.Errorf("the value %q has a comma, which names two machines: name one", value)
	}
	return nil
}

// write returns the value as the agent has to read it. Agents remove outer blanks and quotes, and take any value of a
// boolean for true.
func (m metadata) write(name, value string) (written string, given bool) {
	if m.Types[name] == "boolean" {
		switch strings.ToLower(value) {
		case "1", "yes", "on", "true":
			return "1", true
		default:
			return "", false
		}
	}
	if value != strings.TrimSpace(value) || len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
		return `"` + value + `"`, true
	}
	return value, true
}
