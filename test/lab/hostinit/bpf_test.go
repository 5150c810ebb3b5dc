// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package hostinit

import (
	"path/filepath"
	"testing"
)

func TestBPFIsRefusedWithoutConfinement(t *testing.T) {
	plain := t.TempDir()
	for _, dir := range []string{"", "/sys/fs/cgroup", "/sys/fs/cgroup/unified", plain} {
		if checkOwnCgroup(Config{Host: filepath.Base(plain), Cgroup2: dir}) == nil {
			t.Errorf("%q passes for the host's own cgroup", dir)
		}
	}
	if checkMasks() == nil {
		t.Error("the settings of this machine pass for masked")
	}
}
