// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package medik8s

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
)

// DefaultSharedSecret is what FAR writes into a template that names no shared Secret. FAR does not require it to exist.
const DefaultSharedSecret = "fence-agents-credentials-shared" //nolint:gosec // a name

// Secret is one that a profile needs.
type Secret struct {
	Name string
	// Shared and Own name the Secrets of FAR with its content, or are empty. The keys of Own count more.
	Shared, Own string
	// parameters are credentials that stand in the template.
	parameters map[string]string
}

// Data returns the Secret's content. read returns that of a Secret of FAR.
func (s Secret) Data(read func(name string) (map[string][]byte, error)) (map[string][]byte, error) {
	data := map[string][]byte{}
	for name, value := range s.parameters {
		data[name] = []byte(value)
	}
	for _, from := range []string{s.Shared, s.Own} {
		if from == "" {
			continue
		}
		found, err := read(from)
		if err != nil {
			return nil, err
		}
		for _, key := range slices.Sorted(maps.Keys(found)) {
			name, value := parameterName(key), found[key]
			switch field := profileField(name, value); {
			case field != "":
				return nil, fmt.Errorf("key %s of Secret %s would be lost, because it belongs in the FencingProfile: set %s there, and create Secret %s yourself, with the keys username and password",
					key, from, field, s.Name)
			case agents.ReasonAgainst(name) != "":
			case agents.IsFile(name):
				return nil, fmt.Errorf("key %s of Secret %s names a file of another container: create Secret %s yourself, with the file's content under the key %s",
					key, from, s.Name, name)
			case from == s.Shared && isTemplate(string(value)):
				return nil, fmt.Errorf("key %s of Secret %s depends on the Node's name: create a Secret for each node yourself, and name it in the profile's hosts",
					key, from)
			default:
				data[name] = value
			}
		}
	}
	return data, nil
}

// profileField names the field of a FencingProfile that takes the place of a parameter. It is empty for any other parameter.
func profileField(parameter string, value []byte) string {
	switch {
	case parameter == "ip":
		return "address"
	case parameter == "ipport":
		return "port"
	case parameter == "action" && fencing.SecretText(value) == agents.ActionOff:
		return "afterRelease: StayOff"
	default:
		return ""
	}
}
