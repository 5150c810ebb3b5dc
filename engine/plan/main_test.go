// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"flag"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/test/seed"
)

// TestMain lets the properties follow the seed of all random tests.
func TestMain(m *testing.M) {
	if err := seed.SetRapid(seed.Value()); err != nil {
		panic(err)
	}
	flag.Parse()
	os.Exit(m.Run())
}
