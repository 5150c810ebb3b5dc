// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

const (
	// maxReaders limits the configurations that are read at once from a cluster, by all calls together.
	maxReaders = 6
	// maxSearchForCopies limits the time that a call spends on other VMs, if the host's VM is known already.
	maxSearchForCopies = 500 * time.Millisecond
	// entryLasts is how long a search for a missing VM believes the UUIDs of the others.
	entryLasts = time.Minute
)

// directory has the UUIDs of the VMs that a token may read. Proxmox has no search by UUID, and tells it for one VM at a
// time. An entry only says which VM to read.
type directory struct {
	readers chan struct{}

	mu      sync.Mutex
	entries map[string]entry
}

type entry struct {
	uuid string
	at   time.Time
}

// directories has a directory for each cluster and token.
type directories struct{ all sync.Map }

func (d *directories) of(address, tokenID string) *directory {
	found, _ := d.all.LoadOrStore([2]string{address, tokenID}, &directory{readers: make(chan struct{}, maxReaders), entries: map[string]entry{}})
	return found.(*directory)
}

func (d *directory) note(id, uuid string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.entries[id] = entry{uuid, time.Now()}
}

// entryOf returns what is known of a VM, and whether that was read after the given time.
func (d *directory) entryOf(g guest, after time.Time) (uuid string, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	e := d.entries[g.id()]
	return e.uuid, e.at.After(after)
}

// keep forgets all VMs but these.
func (d *directory) keep(guests []guest) {
	listed := map[string]bool{}
	for _, g := range guests {
		listed[g.id()] = true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.entries, func(id string, _ entry) bool { return !listed[id] })
}

// sift returns the VMs that had the UUID, and the others that were not read after the given time.
func (d *directory) sift(guests []guest, uuid string, after time.Time) (with, unread []guest) {
	for _, g := range guests {
		switch had, known := d.entryOf(g, after); {
		case g.Type != "qemu":
		case had != "" && fencing.SameMachine(had, uuid) == nil:
			with = append(with, g)
		case !known:
			unread = append(unread, g)
		}
	}
	return with, unread
}

// search returns the VMs that had the host's UUID when they were last read, and the number of those that could not be read.
func (s *session) search(ctx context.Context, guests []guest) (with []guest, unread int) {
	s.directory.keep(guests)
	limit, after := maxSearchForCopies, time.Time{}
	with, rest := s.directory.sift(guests, s.key.UUID, after)
	if len(with) == 0 {
		limit, after = searchTime(ctx), time.Now().Add(-entryLasts)
		_, rest = s.directory.sift(guests, s.key.UUID, after)
	}
	ctx, done := context.WithTimeout(ctx, limit)
	defer done()
	s.readConfigs(ctx, rest, after)
	with, rest = s.directory.sift(guests, s.key.UUID, after)
	return with, len(rest)
}

// searchTime returns how long a call may search for its VM: a third of its time. The next call goes on with the rest.
func searchTime(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline) / 3
	}
	return entryLasts
}

// readConfigs adds VMs to the directory. Those whose host has not reported for long come last, because it may never answer.
// The order is otherwise random, so that calls at the same time share the work.
func (s *session) readConfigs(ctx context.Context, guests []guest, after time.Time) {
	rand.Shuffle(len(guests), func(i, j int) { guests[i], guests[j] = guests[j], guests[i] }) //nolint:gosec // the order is no secret
	silent := func(g guest) int {
		if g.Status == "unknown" {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(guests, func(a, b guest) int { return silent(a) - silent(b) })
	var readers sync.WaitGroup
	defer readers.Wait()
	for _, g := range guests {
		select {
		case s.directory.readers <- struct{}{}:
		case <-ctx.Done():
			return
		}
		readers.Go(func() {
			defer func() { <-s.directory.readers }()
			if _, known := s.directory.entryOf(g, after); !known {
				_, _ = s.readConfig(ctx, g) // a VM that fails stays unread
			}
		})
	}
}
