// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "time"

// Maintenance is the announced maintenance of a host. The zero value means that there is none. See
// docs/runbooks/maintenance.md.
type Maintenance struct {
	// Set is true during the maintenance, and after its end while the observer still knows of it.
	Set bool
	// Left is the time until its end. It is negative after the end.
	Left time.Duration
}

// InMaintenance reports whether the host's announced maintenance is under way.
func (s *Snapshot) InMaintenance() bool { return s.Maintenance.Set && s.Maintenance.Left > 0 }
