// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// The API server takes IDs of any length from a kubelet, and an incident could not be created for a long one. So the
// manager reads them only through these functions, which return a digest in place of such an ID.

// BootID returns the boot that a Node shows.
func BootID(n *corev1.Node) string { return foreign.ID(n.Status.NodeInfo.BootID, foreign.MaxID) }

// SystemUUID returns the machine that a Node shows.
func SystemUUID(n *corev1.Node) string {
	return foreign.ID(n.Status.NodeInfo.SystemUUID, foreign.MaxID)
}
