// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package medik8s

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

type fakeHost string

func (h fakeHost) Name() string       { return string(h) }
func (h fakeHost) BMCAddress() string { return "10.90.0.20" + strings.TrimPrefix(string(h), "host-") }

// TestTemplatesCoverHosts checks that FAR has the address and the password of every host's BMC for both actions.
func TestTemplatesCoverHosts(t *testing.T) {
	text, err := render([]fakeHost{"host-1", "host-2"})
	if err != nil {
		t.Fatal(err)
	}
	actions := map[string]bool{}
	for document := range strings.SplitSeq(text, "\n---\n") {
		var o struct {
			Kind     string `json:"kind"`
			Metadata struct {
				Name string `json:"name"`
			} `json:"metadata"`
			Spec struct {
				Template struct {
					Spec struct {
						SharedParameters map[string]string            `json:"sharedparameters"`
						NodeParameters   map[string]map[string]string `json:"nodeparameters"`
						NodeSecretNames  map[string]string            `json:"nodeSecretNames"`
					} `json:"spec"`
				} `json:"template"`
			} `json:"spec"`
		}
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			t.Fatalf("%v in:\n%s", err, document)
		}
		if o.Kind != "FenceAgentsRemediationTemplate" {
			continue
		}
		spec := o.Spec.Template.Spec
		actions[o.Metadata.Name] = true
		if o.Metadata.Name != spec.SharedParameters["--action"] {
			t.Errorf("template %q has the parameters %v", o.Metadata.Name, spec.SharedParameters)
		}
		if spec.NodeParameters["--ip"]["host-2"] != "10.90.0.202" || spec.NodeSecretNames["host-1"] != "bmc-host-1" {
			t.Errorf("parameters %v and secrets %v", spec.NodeParameters, spec.NodeSecretNames)
		}
	}
	if !actions["off"] || !actions["reboot"] || len(actions) != 2 {
		t.Errorf("templates for %v, want off and reboot", actions)
	}
}

func TestVersionIn(t *testing.T) {
	log := "2026-05-04T12:00:00Z\tINFO\tsetup\tGo Version: go1.26\n2026-05-04T12:00:00Z\tINFO\tsetup\tOperator Version: v0.7.0\nmore\n"
	if got := versionIn(log); got != "v0.7.0" {
		t.Errorf("version %q", got)
	}
}

// TestCheckRefusesOtherCheckouts includes Holdfast's own, which has a bin/manager too.
func TestCheckRefusesOtherCheckouts(t *testing.T) {
	t.Chdir("../../../..")
	for _, dir := range []string{"", ".", t.TempDir()} {
		if err := (Checkouts{NHC: dir}).Check(); err == nil || !strings.HasPrefix(err.Error(), "-nhc ") {
			t.Errorf("%q is accepted, or the flag is not named: %v", dir, err)
		}
	}
}
