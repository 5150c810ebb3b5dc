// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package gobuild

import (
	"context"
	"os"
	"os/exec"
)

// LastRelease is the commit of 0.10.0.
const LastRelease = "d131625f"

// Released is [Program] for the last release, which it takes from the history of the checkout at root.
func Released(ctx context.Context, root, pkg, output string) error {
	source, err := os.MkdirTemp("", "holdfast-released-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(source)
	if err := run(exec.CommandContext(ctx, "sh", "-c", `git -C "$0" archive $1 | tar -x -C "$2"`, root, LastRelease, source), pkg); err != nil {
		return err
	}
	return Program(ctx, source, pkg, output)
}
