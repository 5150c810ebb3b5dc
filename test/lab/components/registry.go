// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import "github.com/holdfast-dev/holdfast/hack/pinned"

// RegistrySpec returns crane, which serves a registry of images. It is not among [Specs], because few labs need it.
func RegistrySpec() pinned.Spec {
	return pinned.Spec{Name: "crane", Dir: "hack/images", Package: "github.com/google/go-containerregistry/cmd/crane"}
}
