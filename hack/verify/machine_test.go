// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakeGo is Go 1.24.4, and becomes the version in the variable DOWNLOADS where it may switch.
const fakeGo = `#!/bin/sh
[ "$GOTOOLCHAIN" = local ] && DOWNLOADS=
echo "go version go${DOWNLOADS:-1.24.4} linux/amd64"
`

func TestFindGo(t *testing.T) {
	for says, c := range map[string]struct{ needed, downloads, complaint string }{
		"a Go that is new enough":           {needed: "1.9.0"},
		"an old Go that downloads a newer":  {needed: "1.26.6", downloads: "1.26.10"},
		"an old Go that cannot download it": {needed: "1.26.6", complaint: "Go 1.26.6 or later is missing: DIR/go is Go 1.24.4"},
	} {
		t.Run(says, func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range map[string]string{"go": fakeGo, "go.mod": "module m\n\ngo " + c.needed + "\n"} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			command := exec.CommandContext(t.Context(), filepath.Join(root, "hack/find-go"), filepath.Join(dir, "go.mod"))
			command.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "DOWNLOADS=" + c.downloads}
			output, err := command.CombinedOutput()
			want := "DIR\n"
			if c.complaint != "" {
				want = c.complaint
			}
			if got := strings.ReplaceAll(string(output), dir, "DIR"); !strings.HasPrefix(got, want) || (err != nil) != (c.complaint != "") {
				t.Errorf("got %q, %v; want %q", got, err, want)
			}
		})
	}
}
