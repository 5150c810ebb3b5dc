// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"maps"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Observer is what one observer remembers of its own view, and of each host.
type Observer struct {
	mu sync.Mutex
	// connectedSince is when it became the leader, or when the API last failed to answer.
	connectedSince evidence.Instant
	hosts          map[string]*Host
}

// Start lets the silence of hosts count from now.
func (o *Observer) Start(now evidence.Instant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.connectedSince = now
}

// Decide returns the verdict on a snapshot, and takes the pods out of it that the incident leaves alone.
func (o *Observer) Decide(seen *evidence.Snapshot, policy verdict.Policy) verdict.Result {
	found := verdict.DecideLeavingAlone(seen, policy)
	o.Doubt(seen.Host.Node, found, seen.At)
	return found
}

// Doubt lets the silence of a host count anew if its verdict has found the observer cut off. Hosts answer again one by one when
// the network recovers, and the first that answers must not make the silence of the others count.
//
// Only a silent API concerns all hosts. Each has its own count of the late ones, so its verdict says nothing about another.
func (o *Observer) Doubt(host string, found verdict.Result, now evidence.Instant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if found.Blind() {
		entry(&o.hosts, host).blindAt = now
	}
	if found.Deaf() {
		o.connectedSince = now
	}
}

// View returns the fields of [evidence.Cluster] that say for how long the observer's view of a host has been good.
func (o *Observer) View(host string, now evidence.Instant) evidence.Cluster {
	o.mu.Lock()
	defer o.mu.Unlock()
	observingSince := max(o.connectedSince, entry(&o.hosts, host).blindAt)
	return evidence.Cluster{ObservedFor: now.Sub(observingSince), ConnectedFor: now.Sub(o.connectedSince)}
}

// Host returns the memory of the host with this Node name.
func (o *Observer) Host(name string) *Host {
	o.mu.Lock()
	defer o.mu.Unlock()
	return entry(&o.hosts, name)
}

// Hosts returns the names of the hosts that it remembers.
func (o *Observer) Hosts() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.hosts))
}

// Forget drops a host that has been removed.
func (o *Observer) Forget(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.hosts, name)
}

// entry returns the value for a key, and adds a zero value if there is none.
func entry[K comparable, V any](all *map[K]*V, key K) *V {
	value := (*all)[key]
	if value == nil {
		if value = new(V); *all == nil {
			*all = map[K]*V{}
		}
		(*all)[key] = value
	}
	return value
}
