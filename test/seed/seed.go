// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package seed gives all random tests of the model and the engine one seed.
package seed

import (
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"testing"
)

// Variable names the environment variable with the seed. Unlike a flag, it can be given to any list of packages.
const Variable = "HOLDFAST_TEST_SEED"

// Usual is the seed without that variable.
const Usual = 1

// Value returns the seed of this run. Go's test cache notices the variable only if a running test asks for it.
func Value() uint64 {
	text := os.Getenv(Variable)
	if text == "" {
		return Usual
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 {
		panic(fmt.Sprintf("%s is %q: set it to a number from 1 to 4294967295", Variable, text))
	}
	return n
}

// SetRapid makes the properties of pgregory.net/rapid follow a seed, and keeps them from writing files. That library gives its
// cases the seeds from there on, so other seeds begin far apart.
func SetRapid(seed uint64) error {
	first := (seed-Usual)<<24 + Usual
	return errors.Join(flag.Set("rapid.seed", fmt.Sprint(first)), flag.Set("rapid.nofailfile", "true"))
}

// LeftOut reports whether a case is not among the seventh of a table that is played. The next seed plays other cases.
func LeftOut(name string) bool { return (uint64(crc32.ChecksumIEEE([]byte(name)))+Value())%7 != 0 }

// LeftOutIfShort is like LeftOut with -short, and leaves nothing out otherwise. Its choice is independent of that of LeftOut.
func LeftOutIfShort(name string) bool { return testing.Short() && LeftOut("short "+name+name) }
