// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import "testing"

func TestDefectsInAManagersLog(t *testing.T) {
	for line, want := range map[string]bool{
		`stderr F {"level":"error","msg":"Observed a panic","controller":"fencingprofile"}`: true,
		`stderr F panic: runtime error: index out of range [0] with length 0`:               true,
		`stderr F {"level":"error","error":"the permit refuses: no"}`:                       true,
		`stderr F {"level":"error","msg":"Reconciler error"}`:                               false,
	} {
		if showsDefect(line) != want {
			t.Errorf("%s shows a defect: %t", line, !want)
		}
	}
}
