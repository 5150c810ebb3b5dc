// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"os"
	"regexp"
	"testing"
)

func TestVersionIsThatOfTheMakefile(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`(?m)^VERSION \?= (.*)$`).FindSubmatch(makefile)[1]
	for _, command := range []string{"version", "--version"} {
		(&bench{t: t}).expect(0, command, "kubectl guard version "+string(want))
	}
}
