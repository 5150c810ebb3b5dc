// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package version names the version of this source.
package version

import (
	"fmt"
	"runtime/debug"
)

// Number is the Makefile's VERSION. It stands here so that go install gets it too, and hack/stamp overrides it.
var Number = "0.11.0"

// commit is set by hack/stamp, in releases alone. Other images do not change with a commit that leaves their code alone.
var commit string

// Full returns the Number with the commit, if a release or go install has recorded one.
func Full() string {
	revision := commit
	if info, known := debug.ReadBuildInfo(); known {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				revision = s.Value
			}
		}
	}
	if revision == "" {
		return Number
	}
	return fmt.Sprintf("%s (commit %.8s)", Number, revision)
}
