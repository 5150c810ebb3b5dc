// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

func TestLinkedVersionsMatchGoMod(t *testing.T) {
	for _, r := range Releases {
		t.Run(r.Version, func(t *testing.T) { checkLinkedVersions(t, r.Specs()) })
	}
}

func TestVersionsOfOptionalComponentsMatchGoMod(t *testing.T) {
	checkLinkedVersions(t, append(SnapshotSpecs(), ProvisionerSpec(), EBSSpec()))
	checkLinkedVersions(t, KubeRouterSpecs())
	checkLinkedVersions(t, CiliumSpecs())
	checkLinkedVersions(t, KubernetesTestSpecs())
	checkLinkedVersions(t, CSIAddonsSpecs())
	for _, n := range []Neighbour{Kyverno, Velero, NodeHealthCheck} {
		checkLinkedVersions(t, n.Specs())
	}
	found, err := pinned.Lookup(t.Context(), "../../..", []pinned.Spec{CloudNativePGSpec()})
	if err != nil {
		t.Fatal(err)
	}
	if pin := found[0].Version; pin != "v"+CloudNativePGVersion {
		t.Errorf("CloudNativePGVersion is %s, but the module is pinned at %s", CloudNativePGVersion, pin)
	}
}

func checkLinkedVersions(t *testing.T, specs []pinned.Spec) {
	t.Helper()
	found, err := pinned.Lookup(t.Context(), "../../..", specs)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range specs {
		pin := found[i].Version
		if pin == "" {
			t.Errorf("%s: no module that %s/go.mod requires holds %s", s.Name, s.Dir, s.Package)
			continue
		}
		for _, flag := range s.LDFlags {
			name, value, _ := strings.Cut(flag, "=")
			if strings.HasSuffix(strings.ToLower(name), "version") && value != pin {
				t.Errorf("%s: %q, but the module is pinned at %s", s.Name, flag, pin)
			}
		}
	}
}

func TestFindRelease(t *testing.T) {
	for asked, want := range map[string]string{
		"": "v1.37.2", "1.37": "v1.37.2", "1.35": "v1.35.12", "v1.35": "v1.35.12", "1.35.12": "v1.35.12", "v1.36.8": "v1.36.8",
	} {
		if got, err := FindRelease(asked); err != nil || got.Version != want {
			t.Errorf("FindRelease(%q) returns %s, %v; want %s", asked, got.Version, err, want)
		}
	}
	for _, asked := range []string{"1.34", "1.3", "1", "1.35.1", "1.35.", "latest", "v"} {
		_, err := FindRelease(asked)
		if err == nil || !strings.Contains(err.Error(), "use one of 1.35.12, 1.36.8, 1.37.2") {
			t.Errorf("FindRelease(%q): %v; want an error that lists the versions", asked, err)
		}
	}
}
