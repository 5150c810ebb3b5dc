// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says what the journal has to keep, so that the next leader refuses each proof that this one has learnt to refuse.

// reports returns those that this snapshot shows, each with what the journal has against it already.
func (in *input) reports() (all []evidence.LossReport) {
	stated := func(by evidence.Source, at evidence.Instant, seen *evidence.Snapshot) {
		r := seen.ReportOf(by)
		if life := in.outlives(at, seen); life != "" && (r.OutlivedBy == "" || r.OutlivedBy == evidence.ByRefusal) {
			r.OutlivedBy = life
		}
		on := in.methods(func(device evidence.Power) bool { return device.WasOnSince(at, r) })
		r.OnDevices = slices.Compact(slices.Sorted(slices.Values(append(on, r.OnDevices...)))) // this look may lack a device
		all = append(all, r)
	}
	for _, a := range in.Attestations {
		twin := in.attestedReturn(a)
		switch {
		case !a.Valid || !in.IsThisBoot(a.BootID) || a.ReturnedAs != twin.Node:
		case twin.HasAddress:
			stated(a.Source(), a.FirstSeen, new(in.WithoutAnswersOf(twin)))
		default:
			stated(a.Source(), a.FirstSeen, &in.Snapshot)
		}
	}
	if in.Machine.Gone.By != "" {
		stated(providerSource, in.Machine.Gone.FirstSeen, &in.Snapshot)
	}
	if in.OtherMachine() {
		stated(in.Replacement(), in.Node.MachineSince, &in.Snapshot)
	}
	if l := in.AgentLease; in.AgentReports.Enabled && l.ResetCertainAfter() > 0 && in.IsThisBoot(l.BootID) {
		stated(l.Source(), l.NotAfter+evidence.Instant(l.ResetCertainAfter()), &in.Snapshot)
	}
	if in.Lease.Moved {
		all = append(all, in.silenceReport())
	}
	for _, device := range in.Power {
		if r := in.offReport(device); r.First != 0 {
			all = append(all, r)
		}
	}
	return all
}

// outlives names the sign of life that has followed a statement, or nothing.
func (in *input) outlives(stated evidence.Instant, seen *evidence.Snapshot) string {
	rank, who := seen.LifeSince(stated)
	switch {
	case in.OtherMachine() && stated < in.Node.MachineSince:
		return "machine " + in.Node.SystemUUID
	case in.OtherMachine(): // the answers at its address may be the other machine's
		return in.bootHeardSince(stated)
	case rank == evidence.RankRefused:
		return evidence.ByRefusal
	default:
		return who
	}
}

var providerSource, silenceSource = evidence.Source{Name: evidence.MethodProvider}, evidence.Source{Name: evidence.MethodSilence}

// silenceReport says whether the kubelet has reported while no source answered this observer.
func (in *input) silenceReport() evidence.LossReport {
	r := evidence.LossReport{Source: silenceSource}
	if in.nothingHeard() && in.heardByPeer == "" && len(in.silentSources) == 0 && in.Port.Failing && !in.WasReachable(in.Port.ProbeHistory) {
		r.OutlivedBy = "Lease"
	}
	return r
}

func (in *input) offReport(device evidence.Power) evidence.LossReport {
	r := in.OffReport(device)
	if r.First == 0 {
		return r
	}
	after := r.First + evidence.Instant(offGrace)
	r.OutlivedBy = cmp.Or(r.OutlivedBy, in.bootHeardSince(after))
	if slices.Contains(in.contradicted, device.Method) {
		_, who, _ := in.lifeAfterOff(device, offGrace)
		r.OutlivedBy = cmp.Or(r.OutlivedBy, who)
	}
	// A Lease names no boot, but the kubelet of a next boot would have told the Node.
	if in.Lease.Moved && in.AsSent().Lease.NotBefore >= after && !in.leaseLate && in.SameBoot() && in.Node.Ready == evidence.ReadyTrue {
		r.OutlivedBy = cmp.Or(r.OutlivedBy, "Lease")
	}
	if r.Ended {
		r.OnDevices = nil
	} else if device.HasOff {
		r.OnDevices = in.methods(func(other evidence.Power) bool {
			return other.WasOnSince(device.OffSince, r) && in.contradicts(other, device)
		})
	}
	return r
}

func (in *input) methods(that func(evidence.Power) bool) (names []string) {
	for _, device := range in.Power {
		if that(device) {
			names = append(names, device.Method)
		}
	}
	slices.Sort(names)
	return names
}
