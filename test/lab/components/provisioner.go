// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import "github.com/holdfast-dev/holdfast/hack/pinned"

// ProvisionerSpec returns the controller that creates a volume for a claim. It is not among [Specs], because few labs
// need it.
func ProvisionerSpec() pinned.Spec {
	return pinned.Spec{
		Name:    "csi-provisioner",
		Dir:     "test/lab/components/csi-provisioner",
		Package: "github.com/kubernetes-csi/external-provisioner/v6/cmd/csi-provisioner",
		LDFlags: []string{"-X main.version=v6.4.1"},
	}
}
