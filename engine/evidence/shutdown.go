// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "time"

// Shutdown is a host's announcement of an orderly shutdown, as recorded in the journal. The zero value means that there
// is none.
type Shutdown struct {
	Announced bool
	// Ago is how long ago it was recorded. It may be derived from stored times, so no writer is released by it.
	Ago time.Duration
}

// Shutdown returns the announcement that counts for the boot of the snapshot, made by the kubelet, by the host's own
// agent or by kured. It ends when the agent cancels it. It also ends when the kubelet is Ready, unless one of the others
// announces the shutdown now. The API may show the kubelet as Ready until the host has been silent for a while.
func (s *Snapshot) Shutdown() Shutdown {
	l := s.AgentLease
	agent := s.AgentReports.Enabled && s.Host.BootID != "" && l.BootID == s.Host.BootID
	announced := s.Node.ShuttingDown && s.Node.Ready != ReadyTrue || agent && l.ShuttingDown || s.Node.RebootPlanned
	calledOff := s.Node.Ready == ReadyTrue || agent && l.ShutdownCanceled
	switch {
	case !s.SameBoot(), calledOff && !announced:
		return Shutdown{}
	case s.Journal.Shutdown.Announced:
		return s.Journal.Shutdown
	default:
		return Shutdown{Announced: announced}
	}
}

// Sleep returns the agent's announcement that the machine is suspended or hibernates. Its pods then write again when it wakes, although
// its device may read Off. The journal keeps that while the agent's Lease is gone.
func (s *Snapshot) Sleep() Shutdown {
	ofBoot := s.IsThisBoot(s.AgentLease.BootID)
	switch {
	case !s.SameBoot(), ofBoot && !s.AgentLease.Asleep:
		return Shutdown{}
	case s.Journal.Sleep.Announced:
		return s.Journal.Sleep
	default:
		return Shutdown{Announced: ofBoot}
	}
}

// MayOnlySleep reports whether a device's reading of Off may be that of a machine which sleeps.
func (s *Snapshot) MayOnlySleep(device Power) bool {
	return s.Sleep().Announced && device.Covers("") && device.State != PowerGone
}
