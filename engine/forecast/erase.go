// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import "github.com/holdfast-dev/holdfast/engine/evidence"

// Erases names what the first method that is ready and erases anything would erase.
func (h Host) Erases() string {
	for _, m := range h.Methods {
		if m.Problem == "" && m.Erases != "" {
			return m.Erases
		}
	}
	return ""
}

// MayEraseVolumes reports whether a fence of the host, by whichever method works then, may erase its local PersistentVolumes.
func (h Host) MayEraseVolumes() bool {
	return h.Erases() != "" && len(h.LocalVolumes) > 0 && !h.Policy.KeepLocalVolumes &&
		evidence.AnyFitsElsewhere(h.Policy.ToRelease(h.afterDeath(Hang)))
}

// whyKept says why the plan does not erase the disks.
func (h Host) whyKept(seen evidence.Snapshot) string {
	if evidence.AnyFitsElsewhere(h.Policy.ToRelease(seen)) {
		return "may destroy a volume: keep the data of volumes off that node's own disks, add a method that erases nothing, " +
			"or set eraseLocalVolumes of the FencingProfile to Allow"
	}
	return "move no pod"
}
