// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package medik8s

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "write the profiles in testdata")

func read(t *testing.T, file string) *Template {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	template := &Template{}
	if err := yaml.Unmarshal(text, template); err != nil {
		t.Fatal(err)
	}
	return template
}

// TestConvert compares the profile of each template in testdata with the file beside it. test/integration/envtest and
// fencing/agents/runner check these profiles.
func TestConvert(t *testing.T) {
	templates, err := filepath.Glob("testdata/*.yaml")
	if err != nil || len(templates) == 0 {
		t.Fatalf("%d templates (%v)", len(templates), err)
	}
	for _, file := range templates {
		imported, err := Convert(read(t, file))
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		got := describe(t, imported)
		golden := strings.Replace(file, "testdata/", "testdata/profiles/", 1)
		if *update {
			if err := os.WriteFile(golden, []byte(got), 0o644); err != nil { //nolint:gosec // a file of the repository
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(golden)
		if err != nil {
			t.Fatal(err)
		}
		if got != string(want) {
			t.Errorf("%s becomes\n%s\nwant\n%s", file, got, want)
		}
		if strings.Contains(got, "swordfish") || strings.Contains(got, "0x6b6579") {
			t.Errorf("%s: the profile has a password", file)
		}
	}
}

// describe returns the profile as YAML, and all the rest as comments.
func describe(t *testing.T, imported *Import) string {
	t.Helper()
	var out strings.Builder
	for _, line := range imported.Remarks {
		fmt.Fprintln(&out, "# remark:", line)
	}
	for _, line := range imported.Missing {
		fmt.Fprintln(&out, "# missing:", line)
	}
	for _, s := range imported.Secrets {
		fmt.Fprintf(&out, "# Secret %s: shared %q, own %q, from the template %v\n", s.Name, s.Shared, s.Own, slices.Sorted(maps.Keys(s.parameters)))
	}
	profile, err := yaml.Marshal(imported.Profile)
	if err != nil {
		t.Fatal(err)
	}
	return out.String() + string(profile)
}

func TestConvertRefusesAgent(t *testing.T) {
	template := read(t, "testdata/proxmox.yaml")
	template.Spec.Template.Spec.Agent = "fence_sbd"
	if _, err := Convert(template); err == nil || !strings.Contains(err.Error(), "use another agent") {
		t.Errorf("error %v, want one that asks for another agent", err)
	}
}

// TestConvertNamesWhatIsMissing has parameters for which a person has to do something.
func TestConvertNamesWhatIsMissing(t *testing.T) {
	for _, test := range []struct{ agent, flag, value, says string }{
		{"fence_apc", "--plug", "1", `set options.trustUnlisted to "true"`},
		{"fence_pve", "--password-script", "/bin/password", "--password-script is left out, because it runs a program"},
		{"fence_virsh", "--identity-file", "/key", "under the key identity_file"},
		{"fence_pve", "--plug", "{{slice .NodeName 5}}", "set its value for each node"},
		{"fence_pve", "--password", "{{.NodeName}}", "list the nodes in the profile"},
		{"fence_pve", "--ipport", "https", "set port in the profile"},
	} {
		template := &Template{}
		template.Spec.Template.Spec = Remediation{Agent: test.agent, SharedParameters: map[string]string{test.flag: test.value}}
		imported, err := Convert(template)
		if err != nil {
			t.Errorf("%s %s: %v", test.agent, test.flag, err)
			continue
		}
		if len(imported.Missing) != 1 || !strings.Contains(imported.Missing[0], test.says) {
			t.Errorf("%s %s=%s: missing is %q, want a sentence with %q", test.agent, test.flag, test.value, imported.Missing, test.says)
		}
	}
}

func TestSecretData(t *testing.T) {
	secrets := map[string]map[string][]byte{
		"shared": {"--username": []byte("all"), "--password": []byte("all"), "--action": []byte("reboot")},
		"own":    {"--password": []byte("own")},
		"file":   {"--identity-file": []byte("/key")},
		"named":  {"--password": []byte("pw-{{.NodeName}}")},
	}
	from := func(name string) (map[string][]byte, error) { return secrets[name], nil }
	got, err := Secret{Shared: "shared", Own: "own", parameters: map[string]string{"hexadecimal_kg": "0x1"}}.Data(from)
	want := map[string]string{"username": "all", "password": "own", "hexadecimal_kg": "0x1"}
	if err != nil || len(got) != len(want) {
		t.Errorf("%d keys (%v), want %d", len(got), err, len(want))
	}
	for key, value := range want {
		if string(got[key]) != value {
			t.Errorf("%s is %q, want %q", key, got[key], value)
		}
	}
	for _, s := range []Secret{{Own: "file"}, {Shared: "named"}} {
		if _, err := s.Data(from); err == nil || !strings.Contains(err.Error(), "yourself") {
			t.Errorf("%+v: error %v, want one that asks for another Secret", s, err)
		}
	}
}

func TestSettingsInSecretsAreNotLostInSilence(t *testing.T) {
	for key, field := range map[string]string{"--ip": "address", "--ipport": "port", "--action": "afterRelease"} {
		_, err := Secret{Own: "bmc"}.Data(func(string) (map[string][]byte, error) { return map[string][]byte{key: []byte("off")}, nil })
		if err == nil || !strings.Contains(err.Error(), "set "+field) {
			t.Errorf("%s: the error is %v, want one that names %s", key, err, field)
		}
	}
	template := &Template{}
	template.Spec.Template.Spec = Remediation{Agent: "fence_redfish", NodeSecretNames: map[string]string{"node-1": "bmc"}}
	if imported, err := Convert(template); err != nil || !strings.Contains(strings.Join(imported.Missing, ""), "--ip") {
		t.Errorf("a template without an address gives %+v, %v", imported, err)
	}
}
