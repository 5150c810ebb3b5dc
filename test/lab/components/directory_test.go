// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// directoryWith returns a directory with programs that print the text.
func directoryWith(t *testing.T, text string, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho "+text+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestProgramsOfADirectoryAreNotBuilt(t *testing.T) {
	dir := directoryWith(t, "Kubernetes v1.30.3+vendor.1", servers...)
	r, err := FindRelease(dir)
	if err != nil || r.Version != "v1.30.3" {
		t.Fatalf("version %q, error %v", r.Version, err)
	}
	all := r.Programs()
	if all["kubelet"] != filepath.Join(dir, "kubelet") {
		t.Errorf("programs %v", all)
	}
	for _, s := range r.Specs() {
		if all[s.Name] != "" {
			t.Errorf("%s is built too", s.Name)
		}
		all[s.Name] = s.Package
	}
	if len(all) != len(Specs()) {
		t.Errorf("the lab gets %v, and needs %d components", all, len(Specs()))
	}
}

func TestDirectoryIsChecked(t *testing.T) {
	for want, dir := range map[string]string{
		"kube-apiserver\": stat":  directoryWith(t, "Kubernetes v1.30.3", servers[1:]...),
		"that know their version": directoryWith(t, "Kubernetes v0.0.0-master", servers...),
	} {
		if _, err := FindRelease(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
}
