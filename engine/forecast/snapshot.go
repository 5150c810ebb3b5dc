// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// leaseDuration is the default of kubelets.
	leaseDuration = 40 * time.Second
	// diedAt and lookedAt are far enough apart for every wait that a setting allows to be over.
	diedAt   = evidence.Instant(time.Hour)
	lookedAt = diedAt + evidence.Instant(7*24*time.Hour)
	lastBoot = "this boot"
)

// afterDeath returns what the manager would see long after the host has died, if it had done nothing but hold the pods.
func (h Host) afterDeath(death Death) evidence.Snapshot {
	const boot, before = lastBoot, diedAt - evidence.Instant(time.Second)
	s := evidence.Snapshot{At: lookedAt, Listed: true, Asked: evidence.AllAsked, NoMethodReason: h.NoMethodReason, Attachments: h.Attachments,
		Host:     evidence.Host{Node: h.Name, BootID: boot},
		Node:     evidence.Node{Read: true, At: lookedAt, BootID: boot, Ready: evidence.ReadyUnknown},
		Lease:    evidence.Lease{Read: true, At: lookedAt, Duration: leaseDuration, Age: lookedAt.Sub(before), Moved: true, NotBefore: before},
		Port:     evidence.Port{Answer: evidence.AnswerNone, Asked: lookedAt},
		Journal:  evidence.Journal{Name: h.Name, Step: evidence.StepSuspected, OpenFor: lookedAt.Sub(diedAt)},
		LiveOnly: evidence.LiveOnly{Longhorn: h.longhornAfterDeath()},
		// The manager's own host is no contrast.
		Cluster: evidence.Cluster{ObservedFor: lookedAt.Sub(0), ConnectedFor: lookedAt.Sub(0), OtherHostSeen: h.Nodes-len(h.Late) > 2, OtherHostNotBefore: lookedAt},
	}
	s.Machine.NoLocalVolume, s.Machine.LocalVolume = len(h.LocalVolumes) == 0, cmp.Or(h.LocalVolumes...)
	s.Cluster.CountLate(h.Nodes, h.Late, true)
	s.Port.AddProbe(!h.Unobservable, before)
	s.Port.AddProbe(false, diedAt)
	if h.Maintenance.Left > 0 {
		s.Maintenance = h.Maintenance
	}
	if h.ResetWithin > 0 {
		s.AgentReports.Enabled = true
		s.AgentLease = evidence.AgentLease{Read: true, At: lookedAt, Asked: lookedAt, BootID: boot, Heartbeat: true, ResetWithin: h.ResetWithin, NotAfter: before, Age: lookedAt.Sub(before)}
	}
	// The snapshot is the same for whichever app it is made, so that its plan can be shared.
	volumesMatter := h.fencesByStorage() || len(h.Attachments) > 0
	s.Writers = make([]evidence.Writer, 0, len(h.Pods))
	for _, p := range h.podsByName() {
		if !volumesMatter {
			p.Volumes = nil
		}
		s.Writers = append(s.Writers, evidence.Writer{App: p.App, Name: p.Name, UID: p.Name, Held: true,
			Prospects: evidence.Prospects{FitsElsewhere: evidence.FactOf(p.NoOtherHost == ""), NoOtherHost: p.NoOtherHost, SuccessorRefusal: p.SuccessorRefusal}, LooseClaim: p.LooseClaim,
			Volumes: p.Volumes})
	}
	for i, m := range h.Methods {
		if m.Blocklists {
			s.Storage = h.storageNow()
			s.Power = append(s.Power, s.ReadBlocklist(m.Name, i+1, lookedAt))
			continue
		}
		if m.Detaches != nil {
			s.Power = append(s.Power, s.ReadDetach(m.Name, i+1, m.Detaches, lookedAt))
			continue
		}
		p := evidence.Power{Method: m.Name, Level: i + 1, Strength: evidence.StrengthPowerOff, CoversHost: true, At: lookedAt, UnreadReason: m.Problem,
			Erases: m.Erases, Reboots: m.Reboots}
		switch {
		case m.Problem != "":
		case death == PowerLoss:
			p.Identity, p.State, p.LastState = evidence.IdentityMatches, evidence.PowerOff, evidence.PowerOff
			p.OffSince, p.FirstOff, p.HasOff, p.LastOff = diedAt, diedAt, true, lookedAt
		default:
			p.Identity, p.State, p.LastState, p.HasOn, p.LastOn = evidence.IdentityMatches, evidence.PowerOn, evidence.PowerOn, true, lookedAt
		}
		s.Power = append(s.Power, p)
	}
	return s
}

// podsByName copies the pods only if they are in another order.
func (h Host) podsByName() []Pod {
	if slices.IsSortedFunc(h.Pods, ByName) {
		return h.Pods
	}
	return slices.SortedFunc(slices.Values(h.Pods), ByName)
}

// ByName orders pods. The forecasts of a host whose pods are in this order cost less.
func ByName(a, b Pod) int { return cmp.Compare(a.Name, b.Name) }
