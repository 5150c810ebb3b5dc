// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// blocklist is the storage's part in what follows a proof, with one class and one address.
type blocklist struct {
	// recordedIn is the boot in which the host's address was recorded. It is empty if the storage has no blocklist.
	recordedIn string
	// shared: another host has the address too. down: csi-addons does not answer.
	shared, down bool
	// banned is the truth. ban is the journal's entry, if it has a state, and has had that state since banSince.
	banned   bool
	ban      evidence.Ban
	banSince time.Duration
	// leaders are the Leases that CSI controllers on the host hold.
	leaders []string
	// ownFencing: the driver bans the host by itself at every detach, and lifts that from driverBanEnds on.
	ownFencing    bool
	driverBanEnds time.Duration
}

var afterProofPhrases = []phrase{
	{"storage has a blocklist", noArgs(func(w *Simulation) { w.blocklist.recordedIn = w.host.boot })},
	{"storage knows the host's address from an earlier boot", noArgs(func(w *Simulation) { w.blocklist.recordedIn = "earlier" })},
	{"another host has the host's address", noArgs(func(w *Simulation) { w.blocklist.shared = true })},
	{"blocklist does not answer", noArgs(func(w *Simulation) { w.blocklist.down = true })},
	{"blocklist answers", noArgs(func(w *Simulation) { w.blocklist.down = false })},
	{"attacher leads on the host", noArgs(func(w *Simulation) { w.blocklist.leaders = []string{"csi/attacher"} })},
	{"driver bans hosts by itself", noArgs(func(w *Simulation) { w.blocklist.ownFencing = true })},
}

// storageNow returns what the observer knows of the storage.
func (w *Simulation) storageNow() (s evidence.Storage) {
	b := w.blocklist
	if !w.journal.Open() {
		return s
	}
	if b.recordedIn != "" && !w.host.node.Missing {
		s.Clients = []evidence.StorageClient{{Class: "ceph", Address: "10.0.0.3", BootID: b.recordedIn, Shared: b.shared}}
	}
	if b.ban.State != "" {
		if b.ban.For = w.now - b.banSince; b.shared {
			b.ban.TakenBy = "another"
		}
		s.Bans = []evidence.Ban{b.ban}
	}
	s.Leaders = slices.Clone(b.leaders)
	if b.driverBanEnds > w.now {
		s.DriverBan, s.DriverBanLeft = "csi/plugin", b.driverBanEnds-w.now
	}
	return s
}

// runBlocklist is csi-addons, and a driver that bans hosts by itself.
func (w *Simulation) runBlocklist() {
	b := &w.blocklist
	if b.ownFencing && w.host.node.OutOfService && slices.ContainsFunc(w.attached, func(a evidence.Attachment) bool { return a.Ending }) {
		b.driverBanEnds = w.now + 5*time.Minute
	}
	switch {
	case b.down:
	case b.ban.State == evidence.BanRequested:
		w.logf("the storage bans the host")
		b.banned = true
		w.setBanState(evidence.BanInForce)
	case b.ban.State == evidence.BanLifting:
		w.logf("the storage lifts the ban")
		b.banned, b.driverBanEnds = false, 0
		w.setBanState(evidence.BanLifted)
	}
}

func (w *Simulation) setBanState(to evidence.BanState) {
	if b := &w.blocklist; b.ban.State != to {
		b.ban.State, b.banSince = to, w.now
	}
}

func (w *Simulation) doAfterProof(s plan.Action) {
	b := &w.blocklist
	switch s.Kind {
	case plan.EndLease:
		b.leaders = slices.DeleteFunc(b.leaders, func(name string) bool { return name == s.Target })
	case plan.IntendBan:
		b.ban = evidence.Ban{Class: s.Target, Object: "holdfast-" + w.journal.Name}
		w.setBanState(evidence.BanIntended)
	case plan.RequestBan:
		if b.shared || b.recordedIn != w.incidentHost.BootID {
			w.Violations = append(w.Violations, w.clock()+": an address is banned that may be another host's")
		}
		w.setBanState(evidence.BanRequested)
	case plan.LiftBan:
		w.setBanState(evidence.BanLifting)
	case plan.MarkNotReady:
		w.markNotReady("HoldfastHostDown")
	}
}

// forgetBan drops the ban with the journal of an incident that has ended.
func (w *Simulation) forgetBan() {
	if state := w.blocklist.ban.State; state != "" && !state.Ended() {
		w.Violations = append(w.Violations, w.clock()+": the incident has ended, and nobody will lift its ban")
	}
	w.blocklist.ban = evidence.Ban{}
}
