// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package version names the version of this source.
package version

// Number is the Makefile's VERSION. It stands here so that go install gets it too, and hack/release overrides it.
var Number = "0.8.0"
