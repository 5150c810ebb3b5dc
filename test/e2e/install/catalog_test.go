// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// writeCatalog writes a catalog with these versions, and returns its directory. Each version replaces the one before it.
// flags are for opm render.
func (s *site) writeCatalog(flags string, versions ...string) string {
	dir := s.TempDir()
	var entries []string
	replaces := ""
	for _, v := range versions {
		s.shell(fmt.Sprintf("opm render %s/bundle %s -o yaml > %s/%s.yaml", s.checkoutOf(v), flags, dir, v))
		entries = append(entries, fmt.Sprintf("{name: holdfast.v%s, replaces: %q}", v, replaces))
		replaces = "holdfast.v" + v
	}
	index := "schema: olm.package\nname: holdfast\ndefaultChannel: candidate-v0\n---\n" +
		"schema: olm.channel\npackage: holdfast\nname: candidate-v0\nentries: [" + strings.Join(entries, ", ") + "]\n"
	s.Must(os.WriteFile(filepath.Join(dir, "package.yaml"), []byte(index), 0o600))
	return dir
}

func (s *site) checkoutOf(version string) string {
	if version == *releasedVersion {
		return s.released
	}
	return s.checkout
}
