// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"iter"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// maxResets is how many addresses a journal may have.
const maxResets = 128

func (j *Journal) reset(address string) *v1alpha1.ConnectionReset {
	return find(j.status.Resets, func(c *v1alpha1.ConnectionReset) bool { return c.Address == address })
}

// Addresses yields the addresses of the journal's pods, each after the UID of its pod. The caller adds their present use.
func (j *Journal) Addresses(seen *evidence.Snapshot, now Moment) iter.Seq2[string, evidence.Address] {
	return func(yield func(string, evidence.Address) bool) {
		for _, p := range j.status.Pods {
			for _, ip := range p.Addresses {
				a := evidence.Address{IP: ip}
				if p.ReleasedAt != nil {
					a.Gone, a.GoneFor = isGone(p.UID, seen), now.since(*p.ReleasedAt)
				}
				if reset := j.reset(ip); reset != nil {
					a.ResetStarted, a.ResetEnded = true, reset.EndedAt != nil
				}
				if !yield(p.UID, a) {
					return
				}
			}
		}
	}
}

// BeginReset notes that connections to the address of a released pod are reset, and returns for how long they still may be.
// That is zero if the journal has no room for another address. first is false if a leader has begun it before.
func (j *Journal) BeginReset(address string, now Moment) (left time.Duration, first bool) {
	if first = j.reset(address) == nil; first {
		if len(j.status.Resets) >= maxResets {
			return 0, false
		}
		j.status.Resets = append(j.status.Resets, v1alpha1.ConnectionReset{Address: address, Since: *now.stamp()})
	}
	left = plan.ResetWindow
	for _, p := range j.status.Pods {
		if p.ReleasedAt != nil && slices.Contains(p.Addresses, address) {
			left = min(left, plan.ResetWindow-now.since(*p.ReleasedAt))
		}
	}
	return left, first
}

// AddressesWithoutReset returns how many addresses get no reset because the journal is full. It is zero while there is room.
func (j *Journal) AddressesWithoutReset() (n int) {
	if len(j.status.Resets) < maxResets {
		return 0
	}
	for _, p := range j.status.Pods {
		n += len(p.Addresses)
	}
	return n - maxResets
}

// NoteReset notes the progress of a reset that has not ended. An earlier leader may have reached more hosts.
func (j *Journal) NoteReset(address string, hosts, done, connections int) {
	if c := j.reset(address); c != nil && c.EndedAt == nil {
		c.Hosts, c.Done = max(c.Hosts, clampInt32(hosts)), max(c.Done, clampInt32(done))
		c.Connections = max(c.Connections, clampInt32(connections))
	}
}

// EndReset notes that connections to the address are no longer reset.
func (j *Journal) EndReset(address, because string, now Moment) {
	if c := j.reset(address); c != nil && c.EndedAt == nil {
		c.EndedAt, c.Ended = now.stamp(), because
	}
}
