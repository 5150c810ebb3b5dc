// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// This file has what is known against a proof beyond the memory of one leader (docs/concepts/fencing.md#a-false-reading).

// FalseOffCountsFor is how long a reading of Off counts against a device whose host has lived on.
const FalseOffCountsFor = 5 * time.Minute

// Source names something that can report the end of a boot.
type Source struct {
	// Name is a fencing method, or names a statement. ID tells the statements of one name apart.
	Name string
	ID   string
}

// MethodSilence is the source of a report that says that the node's silence means nothing.
const MethodSilence = "unobservable+silence"

// Source returns the attestation as a source.
func (a Attestation) Source() Source { return Source{"attestation " + a.Name, a.UID} }

// Source returns the reset that the Lease announces as a source.
func (l AgentLease) Source() Source {
	return Source{MethodSelfFence, l.RenewedAt.Format(time.RFC3339Nano)}
}

// Replacement returns the machine that has taken the Node's name as a source.
func (s *Snapshot) Replacement() Source { return Source{"another machine", s.Node.SystemUUID} }

// RenewedSince reports whether the kubelet has renewed its Lease after an attestation was made, which may be before any incident.
func (l Lease) RenewedSince(a Attestation) bool { return l.StoredAt.Sub(a.Created) > MaxLag }

// LossReport is one source's word that the boot is over, with what has spoken against it.
type LossReport struct {
	Source
	// OutlivedBy names a later sign of life. OnDevices are the methods whose devices have read On since.
	OutlivedBy string
	OnDevices  []string

	// The rest is about a device's readings of Off. The first had ended by First, and the last by Last.
	First, Last Instant
	// Ended is true if the device has read On since. Stored is true if a journal has these readings.
	Ended, Stored bool
}

// ByRefusal is the sign of life that may turn out to be a firewall's, or that of another node with the host's address.
const ByRefusal = "a refused connection"

// ReportOf returns what the journal has against a statement. A report without an ID is against all statements of its name.
func (s *Snapshot) ReportOf(by Source) LossReport {
	for _, r := range s.Journal.Reports {
		if r.Name == by.Name && (r.ID == by.ID || r.ID == "") {
			if r.OutlivedBy == ByRefusal && (s.Heir() != "" || s.discountRefusal(RankRefused) == RankNone) {
				r.OutlivedBy = ""
			}
			return r
		}
	}
	return LossReport{Source: by}
}

// FalseOff is what the regular checks of a device have found against it.
type FalseOff struct {
	// Stands is true from a reading of Off while the host ran, until a reading of On while it runs.
	Stands bool
	// Last is when the last false reading in this boot had ended. It is zero if there was none.
	Last Instant
}

// stillCounts reports whether a false reading counts against the device's present readings of Off, or against those that it would give now.
func (s *Snapshot) stillCounts(falseOff Instant, device Power) bool {
	from := s.At
	if device.LastState.OffOrGone() {
		from = device.FirstOff
	}
	return falseOff != 0 && from.Sub(falseOff) <= FalseOffCountsFor
}

// OffReport returns the readings of Off that count together: this observer's, and those in the journal. First is zero without any.
func (s *Snapshot) OffReport(device Power) LossReport {
	r := s.ReportOf(Source{Name: device.Method})
	if device.HasOff && device.FirstOff.Sub(r.Last) > FalseOffCountsFor || !r.Stored {
		r = LossReport{Source: r.Source, First: device.FirstOff}
	}
	if device.HasOff {
		r.First, r.Last = min(r.First, device.FirstOff), max(r.Last, device.LastOff)
	}
	if device.LastState != PowerUnread {
		r.Ended = device.LastState == PowerOn
	}
	return r
}

// Caught reports whether the device is known to have read Off falsely, so that no reading of Off counts now.
func (s *Snapshot) Caught(device Power) bool {
	r := s.OffReport(device)
	return device.FalseOff.Stands || s.stillCounts(device.FalseOff.Last, device) || r.OutlivedBy != "" && s.stillCounts(r.Last, device)
}

// WasOnSince reports whether the device has read On since the instant, or an earlier leader has seen it do so after the report. A
// device that somebody has taken out of the profile counts no more.
func (p Power) WasOnSince(since Instant, r LossReport) bool {
	return p.HasOn && p.LastOn >= since || slices.Contains(r.OnDevices, p.Method) && !p.Unlisted
}
