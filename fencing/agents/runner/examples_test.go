// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// These tests start Debian's fence agents.
//go:build servers

package runner

import (
	"context"
	"maps"
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing/agents"
)

// TestExamplesOfManual checks the examples for each platform against the descriptions of Debian's agents. It starts
// them for nothing else.
func TestExamplesOfManual(t *testing.T) {
	text, err := os.ReadFile("../../../docs/guides/fence-agents.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(text), "```yaml\n")
	if len(blocks) != 4 {
		t.Fatalf("the page has %d blocks of YAML, want a profile, the other devices and values of the chart", len(blocks)-1)
	}
	profile, _, _ := strings.Cut(blocks[1], "```")
	others, _, _ := strings.Cut(blocks[2], "```")
	var p v1alpha1.FencingProfile
	if err := yaml.UnmarshalStrict([]byte(profile), &p); err != nil {
		t.Fatal(err)
	}
	devices := map[string]v1alpha1.DeviceMethod{"libvirt  # username, identity_file, known_hosts": *p.Spec.Levels[0].Methods[0].Device}
	for _, example := range strings.Split(others, "---\n") {
		var d v1alpha1.DeviceMethod
		if err := yaml.UnmarshalStrict([]byte(example), &d); err != nil {
			t.Fatalf("%v in\n%s", err, example)
		}
		devices[strings.TrimPrefix(example, "# ")] = d
	}
	if len(devices) != 3 {
		t.Errorf("the page has examples for %d platforms, want 3", len(devices))
	}
	for example, d := range devices {
		if err := checkExample(t, example, d); err != nil {
			t.Errorf("%v in\n%s", err, example)
		}
	}
}

// TestParametersOfImportedProfiles checks the profiles that kubectl guard import-template makes.
func TestParametersOfImportedProfiles(t *testing.T) {
	for _, name := range []string{"bmckey", "proxmox"} {
		text, err := os.ReadFile("../../../cmd/kubectl-guard/medik8s/testdata/profiles/" + name + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		var p v1alpha1.FencingProfile
		if err := yaml.UnmarshalStrict(text, &p); err != nil {
			t.Fatal(err)
		}
		if err := checkExample(t, "# username, password\n", *p.Spec.Levels[0].Methods[0].Device); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// checkExample checks the parameters, and the keys of the Secret, which a comment lists.
func checkExample(t *testing.T, example string, d v1alpha1.DeviceMethod) error {
	t.Helper()
	_, comment, _ := strings.Cut(example, "# ")
	comment, _, _ = strings.Cut(comment, "\n")
	secret := map[string]string{}
	for _, key := range strings.Split(comment, ", ") {
		secret[key] = "x"
	}
	parameters := maps.Clone(d.Options)
	delete(parameters, agents.OptionAgent)
	if d.HostTemplate != nil {
		maps.Copy(parameters, d.HostTemplate.Options)
	}
	for _, h := range d.Hosts {
		maps.Copy(parameters, h.Options)
	}
	r := Runner{Dir: "/usr/sbin", Secrets: func(context.Context, string) (map[string]string, error) { return secret, nil }}
	_, _, err := r.prepare(t.Context(), agents.Call{Agent: d.Options[agents.OptionAgent], Action: agents.ActionStatus, Parameters: parameters, Secret: "x"}, t.TempDir())
	return err
}
