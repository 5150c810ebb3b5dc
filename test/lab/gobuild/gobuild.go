// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package gobuild builds the programs that tests and labs start.
package gobuild

import (
	"context"
	"fmt"
	"os/exec"
	"slices"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

// Command returns a command that writes a static program without symbols to output, an absolute path. It runs in dir,
// or in the working directory if dir is empty. flags are build flags.
//
// go build would link the program again for each new output, which takes seconds. go run keeps it in the build cache.
func Command(ctx context.Context, dir, pkg, output string, flags ...string) *exec.Cmd {
	args := slices.Concat([]string{"run", "-buildvcs=false", "-exec", "install"}, pinned.SharedFlags, flags)
	cmd := exec.CommandContext(ctx, "go", append(args, pkg, output)...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	return cmd
}

// Program runs [Command]. Its error has the compiler's messages.
func Program(ctx context.Context, dir, pkg, output string, flags ...string) error {
	return run(Command(ctx, dir, pkg, output, flags...), pkg)
}

// WithRaceDetector is [Program] with the race detector. That needs a C compiler, which links the program statically.
func WithRaceDetector(ctx context.Context, dir, pkg, output string) error {
	cmd := Command(ctx, dir, pkg, output, "-race", "-tags=netgo,osusergo", "-ldflags=-linkmode=external -extldflags=-static")
	cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	return run(cmd, pkg)
}

func run(cmd *exec.Cmd, pkg string) error {
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", pkg, err, text)
	}
	return nil
}
