// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

// ProvenOff returns the hosts whose open incidents have a proof. Their late Leases do not mean that the manager is cut off.
func ProvenOff(incidents Incidents) map[string]bool {
	out := map[string]bool{}
	for _, h := range incidents {
		if h.Status.Proof != nil && h.InForce() {
			out[h.Spec.NodeName] = true
		}
	}
	return out
}
