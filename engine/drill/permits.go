// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
)

// ForPermit returns what the permit gets of a drill, which was ordered for the given boot.
func (s Snapshot) ForPermit(bootID string) permit.Drill {
	return permit.Drill{
		Node:             s.Host,
		BootID:           bootID,
		Ordered:          s.Withdrawn == "",
		SameBoot:         !s.OtherBoot,
		Drained:          s.Left == "",
		SilentFor:        s.SilentFor,
		OutOfMaintenance: !s.InMaintenance,
		NoIncident:       s.OpenIncident == "",
		BudgetLeft:       s.Budget.Used < s.Budget.Max,
	}
}

// ForPermit returns what the permit gets of a method's device.
func (m Method) ForPermit() permit.DrillDevice {
	return permit.DrillDevice{
		Node:         m.Host,
		Method:       m.Name,
		TurnedOff:    m.TurnedOff,
		ReadsOff:     m.Reading.State == evidence.PowerOff,
		NamesMachine: m.Reading.NamesHost,
	}
}
