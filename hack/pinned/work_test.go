// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package pinned

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestWorkCountsWhatIsLeft(t *testing.T) {
	w := newWork()
	w.packages = map[string][]string{"first": {"shared", "cached", "a"}, "second": {"shared", "b"}}
	out := &buildOutput{work: w}
	fmt.Fprint(out, "sha")
	fmt.Fprint(out, "red\n./main.go:3: undefined: x\n")
	if got := w.left(); !strings.HasPrefix(got, "at most 3 of 4 ") {
		t.Errorf("after one package: %s", got)
	}
	if got := string(out.messages); got != "./main.go:3: undefined: x\n" {
		t.Errorf("the messages are %q", got)
	}
	w.noteBuilt("first")
	if got := w.left(); !strings.HasPrefix(got, "at most 1 of 4 ") {
		t.Errorf("after the first binary: %s", got)
	}
}

func TestMakeSharesTheFlags(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	want := "export GOFLAGS := $(strip $(go_flags) " + strings.Join(SharedFlags, " ") + ")\n"
	if !strings.Contains(string(makefile), want) {
		t.Errorf("the lab and the product would each compile their libraries; the Makefile needs: %s", want)
	}
}
