// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"os/exec"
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
	checkLinkedVersions(t, append(SnapshotSpecs(), ProvisionerSpec()))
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
		"": "v1.37.1", "1.37": "v1.37.1", "1.35": "v1.35.12", "v1.35": "v1.35.12", "1.35.12": "v1.35.12", "v1.36.8": "v1.36.8",
	} {
		if got, err := FindRelease(asked); err != nil || got.Version != want {
			t.Errorf("FindRelease(%q) returns %s, %v; want %s", asked, got.Version, err, want)
		}
	}
	for _, asked := range []string{"1.34", "1.3", "1", "1.35.1", "1.35.", "latest", "v"} {
		_, err := FindRelease(asked)
		if err == nil || !strings.Contains(err.Error(), "use one of 1.35.12, 1.36.8, 1.37.1") {
			t.Errorf("FindRelease(%q): %v; want an error that lists the versions", asked, err)
		}
	}
}

// TestSidecarsShareKubernetesModules keeps a cold build fast: with another version of a basic module, each of the CSI
// project's programs would compile packages for three more minutes.
func TestSidecarsShareKubernetesModules(t *testing.T) {
	shared := versions(t, "kubernetes", "k8s.io/kubernetes/cmd/kube-apiserver", "k8s.io/kubernetes/cmd/kube-controller-manager")
	for dir, packages := range map[string][]string{
		"csi-attacher":    {"github.com/kubernetes-csi/external-attacher/v4/cmd/csi-attacher"},
		"csi-provisioner": {ProvisionerSpec().Package},
		"csi-snapshotter": {snapshotsModule + "/v8/cmd/csi-snapshotter", snapshotsModule + "/v8/cmd/snapshot-controller"},
	} {
		common := 0
		for module, version := range versions(t, dir, packages...) {
			want, ok := shared[module]
			if !ok || want == "v0.0.0" { // Kubernetes replaces these modules; the attacher needs one of them, which is small
				continue
			}
			common++
			if version != want {
				t.Errorf("%s requires %s %s, Kubernetes %s: exclude it in %s/go.mod", dir, module, version, want, dir)
			}
		}
		if common < 20 {
			t.Errorf("%s has %d modules in common with Kubernetes; want at least client-go and its dependencies", dir, common)
		}
	}
}

// versions returns the versions of the modules, by path, that the packages are built from. Compiled packages have the
// required version, and cannot be shared with a module that a replace line substitutes.
func versions(t *testing.T, dir string, packages ...string) map[string]string {
	t.Helper()
	format := "{{with .Module}}{{.Path}} {{.Version}}{{end}}"
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-mod=readonly", "-deps", "-f", format}, packages...)...)
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd.Args, err)
	}
	found := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if module, version, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			found[module] = version
		}
	}
	return found
}
