// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import "github.com/holdfast-dev/holdfast/hack/pinned"

// EBSSpec returns the EBS CSI driver. It is not among [Specs], because only test/e2e/ec2 needs it.
func EBSSpec() pinned.Spec {
	return pinned.Spec{Name: "aws-ebs-csi-driver", Dir: "test/lab/components/ebs", Package: "github.com/kubernetes-sigs/aws-ebs-csi-driver/cmd"}
}
