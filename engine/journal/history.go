// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import "github.com/holdfast-dev/holdfast/api/v1alpha1"

// Every reading of a failing node lists all incidents, and has 2 s for that. See docs/guides/settings.md#the-history-of-incidents.
const (
	// SafeHistory is the [HistorySize] up to which a failover is tested.
	SafeHistory = 1000
	// LongHistory is the size above which people are warned.
	LongHistory = SafeHistory / 2
	// podsPerUnit take as many bytes in an incident as all its other fields.
	podsPerUnit = 10
)

// HistorySize counts the incidents that are over. One with many pods counts several times.
func HistorySize(all []v1alpha1.HostIncident) (size int) {
	for i := range all {
		if status := &all[i].Status; status.Step.Over() {
			size += 1 + len(status.Pods)/podsPerUnit
		}
	}
	return size
}
