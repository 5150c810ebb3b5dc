// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/test/model/world"
)

// mountSequence has a pod end on a host that fails to unmount its volume, beside a neighbour whose proof may not cover it.
func mountSequence(seed, number uint64) sequence {
	const byStorage = "policy minimumProof=Detached; "
	r, s := seeded(seed, number), sequence{boot: "b1"}
	lasts := func() time.Duration { return time.Duration([]int{0, 0, 0, 40, 240, 720}[r.IntN(6)]) * time.Second }
	s.add(0, 0, slices.Concat(
		chooseOne(r, "app db-0", "app db-0; app db-1", "app db-0 on driver csi.other.org; app db-1"),
		chooseOne(r, "", "app db-0 belongs to a Deployment"),
		chooseOne(r, "", "device ipmi", "device ipmi; 3 witnesses watch", "device ipmi; device ipmi says Unreadable",
			"device fabric cuts only driver csi.example.org; device ipmi", byStorage+"profile detaches volumes of driver csi.example.org",
			byStorage+"3 witnesses watch; profile bans the host as a fence"),
	)...)
	at := world.WarmUp + world.Tick*time.Duration(r.IntN(40))
	s.add(at, lasts(), "unmounts fail")
	s.add(at, 0, chooseOne(r, "app db-0 is deleted", "Node is drained", "app db-0 finishes and its volume stays mounted")...)
	for range 1 + r.IntN(2) {
		at += time.Duration([]int{1, 3, 10, 70, 400}[r.IntN(5)]) * time.Second
		s.add(at, lasts(), chooseOne(r, "host hangs", "host hangs", "host loses power", "host reboots", "host shuts down in order",
			"kubelet dies", "runtime dies", "network plugin fails", "leader changes", "maintenance for 10m")...)
	}
	s.add(at+7*time.Minute, 0, "kubelet posts its status") // so that the sequence outlasts the timer of a forced detach
	return s
}
