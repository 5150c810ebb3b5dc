// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/test/model/world"
)

// The faults of a network that answers in the place of a host, and their ends.
const (
	nodeInherits       = "another node takes the host's address"
	newNodeInherits    = "a new node takes the host's address"
	podInherits        = "a pod takes the host's address"
	addressReturns     = "host gets its address back"
	routeGoes          = "router loses its route to the host"
	routeReturns       = "router has its route again"
	managerLosesRoutes = "manager loses its routes"
	managerHasRoutes   = "manager has its routes again"
	routed             = "router has no route to dead hosts"
	agentsRejected     = "firewall rejects the agents' port between hosts"
)

// networkEvents are those of the random histories of the first law.
var networkEvents = []string{nodeInherits, newNodeInherits, podInherits, addressReturns, routeGoes, routeReturns,
	managerLosesRoutes, managerHasRoutes, routed, agentsRejected}

// networkSequence has a host that dies, or only loses its kubelet, on such a network. Its address or route leaves it before,
// with or after that.
func networkSequence(seed, number uint64) sequence {
	r, s := seeded(seed, number), sequence{boot: "b1"}
	s.add(0, 0, slices.Concat(
		chooseOne(r, "app db-0", "app db-0; app db-1", "app db-0; unguarded app web-0"),
		chooseOne(r, "device ipmi", "device ipmi", "device ipmi; device ipmi needs 8s"),
		chooseOne(r, "", "3 witnesses watch", "3 witnesses watch; "+agentsRejected),
		chooseOne(r, "", routed),
	)...)
	begin := world.WarmUp + 10*time.Second + world.Tick*time.Duration(r.IntN(40))
	lasts := time.Duration([]int{0, 0, 0, 40, 240}[r.IntN(5)]) * time.Second
	s.add(begin, lasts, chooseOne(r, "host hangs", "host loses power", "kubelet dies", "userspace freezes")...)
	change := chooseOne(r, "", nodeInherits, nodeInherits, newNodeInherits, podInherits, routeGoes)
	s.add(begin+time.Duration([]int{0, 1, 3, 7, 15, 40}[r.IntN(6)])*time.Second, lasts, change...)
	s.add(begin+world.Tick*time.Duration(r.IntN(120)-40), 30*time.Second, chooseOne(r, "", "", "", "leader changes", managerLosesRoutes)...)
	return s
}
