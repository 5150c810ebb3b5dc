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
	// observingSince is when it became the leader, or when its own view was last found bad. connectedSince starts anew
	// only when the API has not answered.
	observingSince, connectedSince evidence.Instant
	hosts                          map[string]*Host
}

// Start lets the silence of hosts count from now.
func (o *Observer) Start(now evidence.Instant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.observingSince, o.connectedSince = now, now
}

// Decide returns the verdict on a snapshot, and takes the pods out of it that the incident leaves alone. If the verdict finds
// the observer cut off, silence counts anew for every host. Hosts answer again one by one when the network recovers, and the
// first that answers must not make the silence of the others count.
func (o *Observer) Decide(seen *evidence.Snapshot, policy verdict.Policy) verdict.Result {
	found := verdict.DecideLeavingAlone(seen, policy)
	o.mu.Lock()
	defer o.mu.Unlock()
	if found.Blind() {
		o.observingSince = seen.At
	}
	if found.Deaf() {
		o.connectedSince = seen.At
	}
	return found
}

// View returns the fields of [evidence.Cluster] that say for how long the observer's view has been good.
func (o *Observer) View(now evidence.Instant) evidence.Cluster {
	o.mu.Lock()
	defer o.mu.Unlock()
	return evidence.Cluster{ObservedFor: now.Sub(o.observingSince), ConnectedFor: now.Sub(o.connectedSince)}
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
