// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package results

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// Unpack writes the files of an earlier commit into a new directory, and returns the commit as rows name it.
func Unpack(ctx context.Context, revision, dir string) (commit string, err error) {
	hash, err := exec.CommandContext(ctx, "git", "rev-parse", "--verify", "--short=12", "--end-of-options", revision+"^{commit}").Output()
	if err != nil {
		return "", fmt.Errorf("-beside %s: this checkout has no such commit; git log lists them", revision)
	}
	commit = strings.TrimSpace(string(hash))
	unpack := exec.CommandContext(ctx, "sh", "-c", `mkdir "$1" && git archive "$2" | tar -x -C "$1"`, "sh", dir, commit)
	if text, err := unpack.CombinedOutput(); err != nil {
		return "", fmt.Errorf("unpack %s: %w: %s", commit, err, text)
	}
	return commit, nil
}
