// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// delegate has the callbacks of memberlist. memberlist holds locks while it calls them, so they must not call it back.
// Only the answer to a question is sent from there.
type delegate struct{ m *Member }

// NodeMeta returns the packed facts. UpdateFacts has refused facts that do not fit.
func (e delegate) NodeMeta(int) []byte {
	e.m.mu.Lock()
	defer e.m.mu.Unlock()
	return e.m.meta
}

// NotifyMsg receives a message for this agent alone.
func (e delegate) NotifyMsg(raw []byte) { e.m.receive(raw) }

// GetBroadcasts returns nothing: facts travel as metadata.
func (e delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState and MergeRemoteState add nothing to what memberlist exchanges.
func (e delegate) LocalState(bool) []byte        { return nil }
func (e delegate) MergeRemoteState([]byte, bool) {}

// maxName is the length of the longest name of a Node.
const maxName = 253

// NotifyAlive keeps a name that no Node can have out of the view, which would otherwise grow too large for the manager.
func (e delegate) NotifyAlive(node *memberlist.Node) error {
	if len(node.Name) > maxName {
		return fmt.Errorf("its name has more than %d bytes", maxName)
	}
	return nil
}

// NotifyJoin is called when gossip considers a host alive, for the first time or again.
func (e delegate) NotifyJoin(node *memberlist.Node) { e.m.hosts.joined(e.facts(node), node.Address()) }

// NotifyUpdate is called when the facts of a live host change.
func (e delegate) NotifyUpdate(node *memberlist.Node) {
	e.m.hosts.joined(e.facts(node), node.Address())
}

// NotifyLeave is called when a host is dead or has left.
func (e delegate) NotifyLeave(node *memberlist.Node) { e.m.hosts.left(node.Name) }

// facts returns the facts of a host. If they cannot be read it returns the name only, since earlier facts may be out of
// date.
func (e delegate) facts(node *memberlist.Node) wire.Facts {
	facts, err := unpack(node.Name, node.Meta)
	if err == nil {
		return facts
	}
	kind := kindGarbled
	if errors.Is(err, errTooBig) {
		kind = kindOversize
	}
	e.m.problems.record(kind, err.Error(), "host", node.Name)
	return wire.Facts{Node: node.Name}
}

// NotifyConflict is called when a second host uses the name of a live one. memberlist keeps the first.
func (e delegate) NotifyConflict(first, second *memberlist.Node) {
	e.m.problems.record(kindClaim, "Another host claims a name", "host", first.Name, "address", first.Address(), "claimant", second.Address())
}

// AckPayload adds the boot ID to each answer to a ping.
func (e delegate) AckPayload() []byte { return []byte(e.m.config.Facts.BootID) }

// NotifyPingComplete is called for direct answers only. Answers by way of other hosts have no payload and are not
// reported.
func (e delegate) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	e.m.recordAnswer(other.Name, string(payload), e.m.config.Clock.Now().Add(-rtt))
}
