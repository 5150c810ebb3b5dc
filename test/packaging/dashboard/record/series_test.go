// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"maps"
	"testing"
)

func TestParseDump(t *testing.T) {
	series, err := parseDump([]byte(`{__name__="held_pods", app="a", pod="p"} 0 1787000000123
{__name__="held_pods", app="a", pod="p"} 0 1787000005121
{__name__="held_pods", app="a", pod="p"} 1 1787000010123
{__name__="verdict", pod="q"} 1 1787000012000
{__name__="verdict", pod="q"} NaN 1787000017000
{__name__="observed_timestamp_seconds"} 1.787000002623e+09 1787000005123
{__name__="proven_timestamp_seconds"} 0 1787000000123
`))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for name, values := range series {
		got[name] = compress(values)
	}
	want := map[string]string{
		`held_pods{app="a", pod="p"}`:  "0x1 1",
		`verdict{pod="q"}`:             "_x2 1 stale",
		`observed_timestamp_seconds{}`: "_x1 2.5",
		`proven_timestamp_seconds{}`:   "0",
	}
	if !maps.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestParseDumpWithoutSamples(t *testing.T) {
	if series, err := parseDump([]byte("no samples\n")); err == nil {
		t.Errorf("got %v, want an error", series)
	}
}
