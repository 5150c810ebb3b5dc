// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package campaign

import (
	"context"
	"errors"
	"flag"
	"io"
	"testing"
)

// TestRunExitCode also checks that nothing runs after a wrong command line.
func TestRunExitCode(t *testing.T) {
	for _, c := range []struct {
		args      []string
		fails     error
		code      int
		performed bool
	}{
		{nil, nil, 0, true},
		{[]string{"-lab", "mine", "-keep"}, errors.New("a row is missing"), 1, true},
		{[]string{"-h"}, nil, 0, false},
		{[]string{"-nonsense"}, nil, 2, false},
	} {
		var o Options
		flags := flag.NewFlagSet("trial", flag.ContinueOnError)
		flags.SetOutput(io.Discard)
		o.Flags(flags, "out", "rows")
		performed := false
		code := run(t.Context(), flags, c.args, func(context.Context) error { performed = true; return c.fails })
		if code != c.code || performed != c.performed {
			t.Errorf("%v: exit code %d, performed %v", c.args, code, performed)
		}
		if want := map[bool]string{true: "mine", false: "trial"}[o.Keep]; o.Lab != want {
			t.Errorf("%v: the lab is %q, want %q", c.args, o.Lab, want)
		}
	}
}
