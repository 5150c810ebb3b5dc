// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory

import "github.com/holdfast-dev/holdfast/api/v1alpha1"

// ProvenOff returns the hosts whose open incidents have a proof. Their late Leases do not mean that the manager is cut off.
func ProvenOff(incidents []v1alpha1.HostIncident) map[string]bool {
	out := map[string]bool{}
	for i := range incidents {
		if h := &incidents[i]; h.Status.Proof != nil && h.InForce() {
			out[h.Spec.NodeName] = true
		}
	}
	return out
}
