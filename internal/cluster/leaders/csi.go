// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leaders

import "regexp"

const (
	// CSIRole is the ClusterRole that lets Holdfast end the Leases of CSI controllers.
	CSIRole = "holdfast-csi-leases"
	// AttacherPrefix and the driver's name, as Sanitized returns it, are the name of a CSI attacher's Lease.
	AttacherPrefix = "external-attacher-leader-"
)

var notInLeaseNames = regexp.MustCompile(`[^a-zA-Z0-9-]`)

// Sanitized returns a name as the leader election of the CSI sidecars writes it (csi-lib-utils).
func Sanitized(name string) string { return notInLeaseNames.ReplaceAllString(name, "-") }
