// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// storageClients returns the host's recorded addresses, and what its agent has reported in a boot.
func (r *round) storageClients(boot string) (storage evidence.Storage) {
	truth := &r.Blocklist
	if truth.RecordedIn == "" || !r.hasNode() {
		return storage
	}
	storage.Clients = []evidence.StorageClient{{Class: world.StorageClass, Cluster: world.CephCluster, Address: world.StorageAddress,
		BootID: truth.RecordedIn, Shared: truth.Shared, CanLift: !truth.CannotLift}}
	if truth.OldLift {
		storage.LiftedBy = world.OldFence
	}
	if truth.ReportedIn == boot && !r.Cluster.APISilent {
		storage.Mappings = slices.Clone(truth.Reported)
	}
	for i := range storage.Mappings {
		m := &storage.Mappings[i]
		m.Exclusive = m.Exclusive && !(truth.Shared && m.Address == world.StorageAddress)
	}
	return storage
}

func (r *round) gatherBans() {
	s, truth := &r.Seen, &r.Blocklist
	s.Storage = r.storageClients(s.Host.BootID)
	if len(r.journal.Bans()) == 0 && slices.ContainsFunc(r.methods(), func(d *world.Device) bool { return d.Blocklists }) {
		r.journal.NoteOutOfService(s.Node)
		s.Storage.OutOfServiceFirst = r.journal.CameOutOfServiceFirst()
	}
	requests := r.journal.ObserveFenceBans(r.readFenceBan, r.Moment())
	for _, b := range r.journal.Bans() {
		if b.AsFence == nil && b.State == v1alpha1.BanRequested && len(r.Policy.ToRelease(*s)) == 0 && !r.Cluster.APISilent {
			r.journal.NoteBan(b.Class, journal.BanStep{To: v1alpha1.BanInForce, Reached: truth.Fence.Confirmed}, r.Moment())
		}
		ban := r.journal.BanEvidence(b.Class, r.Moment())
		if ban.Request = requests[b.Class]; truth.Shared {
			ban.TakenBy = world.OwnHost
		}
		s.Storage.Bans = append(s.Storage.Bans, ban)
	}
}

func (r *round) readFenceBan(v1alpha1.Ban) (reading journal.BanReading) {
	switch fence := r.Blocklist.Fence; {
	case r.Cluster.APISilent:
		reading.Err = world.ErrNoAnswer
	case fence.Name == "":
		reading.Request = evidence.RequestMissing
	case fence.Confirmed:
		reading.Request = evidence.RequestConfirmed
	default:
		reading.Request = evidence.RequestPending
	}
	if r.hasNode() {
		reading.InService = evidence.FactOf(!r.Seen.Node.OutOfService)
	}
	return reading
}

func (r *round) setFence(class string, fenced bool) {
	ban := r.journal.Ban(class)
	r.SetFence(ban.NetworkFence, ban.Addresses, fenced)
}

// ban is the Off command of a method with a blocklist.
func (r *round) ban(d *world.Device, action plan.Action, deadline time.Duration) memory.Answer {
	create := func(apply func()) error {
		write := world.Write{Verb: "create", Kind: "NetworkFence", Name: r.journal.Ban(world.StorageClass).NetworkFence}
		return r.write(plan.CreateBans, write, deadline-r.Now, apply)
	}
	dryRun := func() {}
	if create(dryRun) != nil || r.lastCheck(d, deadline) != nil || r.taintBeforeOff(action, deadline-r.Now) != nil {
		return withdrawn
	}
	err := create(func() {
		if r.Blocklist.Fence.Name == "" {
			r.setFence(world.StorageClass, true)
		}
	})
	if err != nil {
		return memory.Answer{State: evidence.AttemptUnclear, Called: true}
	}
	return memory.Answer{State: evidence.AttemptAccepted, Called: true}
}
