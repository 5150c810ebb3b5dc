// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// maxReports is the limit of the schema. Only attestations can be so many, and the oldest goes first.
const maxReports = 128

// reports returns those of the journal and of earlier incidents of its boot, newest first. The readings of a device that the method
// no longer has are left out.
func (j *Journal) reports(around Surroundings, now Moment) (all []evidence.LossReport) {
	add := func(stored v1alpha1.LossReport) {
		r := evidence.LossReport{Source: evidence.Source{Name: stored.Source, ID: stored.ID}, OutlivedBy: stored.OutlivedBy, OnDevices: stored.OnDevices}
		if stored.FirstOffAt != nil {
			r.First = j.memory.OffReadings.Since(memory.Entry{Method: r.Name, Second: stored.FirstOffAt.Unix()}, now.Instant)
			if r.ID, r.Last, r.Stored, r.Ended = "", r.First, true, stored.LastOffAt != nil; r.Ended {
				r.Last = now.instantOf(*stored.LastOffAt)
			}
		}
		if stored.FirstOffAt == nil || stored.ID == around.Methods.Named(r.Name).Address {
			all = append(all, r)
		}
	}
	for _, r := range j.status.LossReports {
		add(r)
	}
	for _, earlier := range around.Incidents.earlierOfBoot(j.incident) {
		if slices.Contains(earlier.Status.Distrusted, evidence.MethodSelfFence) {
			all = append(all, evidence.LossReport{Source: evidence.Source{Name: evidence.MethodSelfFence}, OutlivedBy: "the node in incident " + earlier.Name})
		}
		for _, r := range earlier.Status.LossReports {
			r.LastOffAt = cmp.Or(r.LastOffAt, earlier.Status.LastObserved)
			if r.FirstOffAt == nil && r.ID != "" || r.FirstOffAt != nil && r.LastOffAt != nil && j.incident.CreationTimestamp.Sub(r.LastOffAt.Time) <= evidence.FalseOffCountsFor {
				add(r)
			}
		}
	}
	return all
}

// earlierOfBoot returns the closed incidents of the same boot, newest first.
func (all Incidents) earlierOfBoot(open *v1alpha1.HostIncident) (earlier []*v1alpha1.HostIncident) {
	for i := 0; i < len(all) && open.Spec.Episode > 1; i++ {
		if h := all[i]; isOfBoot(h, open.Spec.NodeName, open.Spec.BootID) && h.Status.Step == v1alpha1.StepClosed && !h.Spec.ObserveOnly {
			earlier = append(earlier, h)
		}
	}
	slices.SortFunc(earlier, func(a, b *v1alpha1.HostIncident) int { return cmp.Compare(b.Spec.Episode, a.Spec.Episode) })
	return earlier
}

// NoteReports keeps what a verdict has found.
func (j *Journal) NoteReports(found []evidence.LossReport, methods Methods, now Moment) {
	for _, r := range found {
		next := v1alpha1.LossReport{Source: r.Name, ID: r.ID, OutlivedBy: r.OutlivedBy, OnDevices: r.OnDevices}
		stored := find(j.status.LossReports, func(s *v1alpha1.LossReport) bool { return s.Source == r.Name })
		if r.First == 0 && r.OutlivedBy == "" && len(r.OnDevices) == 0 { // nothing speaks against the statement
			j.status.LossReports = slices.DeleteFunc(j.status.LossReports, func(s v1alpha1.LossReport) bool { return s.Source == r.Name })
			continue
		}
		if stored == nil {
			j.makeRoomForReport()
			j.status.LossReports = append(j.status.LossReports, v1alpha1.LossReport{})
			stored = &j.status.LossReports[len(j.status.LossReports)-1]
		}
		if r.First != 0 {
			next.ID, next.FirstOffAt = methods.Named(r.Name).Address, now.timeOf(r.First)
			if r.Stored && stored.FirstOffAt != nil {
				next.FirstOffAt = stored.FirstOffAt
			}
		}
		if r.Ended {
			next.LastOffAt = now.timeOf(r.Last)
			if last := stored.LastOffAt; last != nil && next.LastOffAt.Sub(last.Time).Abs() <= time.Second { // the same, but for rounding
				next.LastOffAt = last
			}
		}
		*stored = next
	}
}

func (j *Journal) makeRoomForReport() {
	if all := j.status.LossReports; len(all) >= maxReports {
		oldest := max(0, slices.IndexFunc(all, func(r v1alpha1.LossReport) bool { return r.FirstOffAt == nil && r.ID != "" }))
		j.status.LossReports = slices.Delete(all, oldest, oldest+1)
	}
}

// FalseOff returns what the status of a profile has against a device in one boot of its host. The entry may be nil.
func FalseOff(entry *v1alpha1.ContradictedDevice, boot string, now Moment) (found evidence.FalseOff) {
	switch {
	case entry == nil:
	case entry.LastOffAt == nil:
		if found.Stands = true; entry.BootID == boot {
			found.Last = now.Instant
		}
	case entry.BootID == boot:
		found.Last = now.instantOf(*entry.LastOffAt)
	}
	return found
}

// Contradicted returns the entry of a profile's status for what a check has found, or nil if nothing counts against the device.
func Contradicted(found evidence.FalseOff, host evidence.Host, address string, before *v1alpha1.ContradictedDevice, now Moment) *v1alpha1.ContradictedDevice {
	entry := &v1alpha1.ContradictedDevice{NodeName: host.Node, Device: address, BootID: host.BootID}
	switch {
	case found.Stands && found.Last == 0:
		return before // it has not read Off in this boot
	case found.Stands:
		return entry
	case found.Last == 0 || now.Instant.Sub(found.Last) > evidence.FalseOffCountsFor:
		return nil
	}
	entry.LastOffAt = now.timeOf(found.Last)
	return entry
}
