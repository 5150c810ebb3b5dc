// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// replicaSequence has a host with volumes of Longhorn. The world notes a write that is lost as it notes a second writer.
func replicaSequence(seed, number uint64) sequence {
	const onLonghorn = " on driver " + evidence.LonghornDriver
	r, s := seeded(seed, number), sequence{boot: "b1"}
	lasts := func() time.Duration {
		return time.Duration([]int{0, 0, 14, 25, 40, 90, 240, 500, 720}[r.IntN(9)]) * time.Second
	}
	s.add(0, 0, slices.Concat(
		chooseOne(r, "app db-0"+onLonghorn, "app db-0"+onLonghorn+"; app db-1", "app db-0; unguarded app web-0"+onLonghorn,
			"app db-0"+onLonghorn+"; app db-1 on driver "+world.FileShareDriver+"; app db-1 belongs to a Deployment"),
		chooseOne(r, "", "host has a replica of its volumes", "host has a replica of its volumes", "host has a replica of its volumes"),
		chooseOne(r, "", "", "", "replicas on other hosts have failed", "one replica on another host has failed", "volumes have a single replica"),
		chooseOne(r, "", "writes wait 30s for a replica"),
		chooseOne(r, "device ipmi", "device ipmi", "device ipmi; device pdu", awsBySetup+"; device ipmi; device ipmi says Unreadable"),
		chooseOne(r, "", "", "", "", "host has the only replica of a detached volume"),
		chooseOne(r, "", "3 witnesses watch"),
		chooseOne(r, "", "cluster of 6 hosts"),
		chooseOne(r, "", "", "", "policy whenNotServing=Fence", "policy onIsolation=Fence", "policy awaitReboot=1m"),
		chooseOne(r, "", "", "", "", "", "API refuses to update Pod instance-manager", "app db-0 lets no probe in"),
	)...)
	begin := world.WarmUp + world.Tick*time.Duration(r.IntN(40))
	s.add(begin, lasts(), chooseOne(r, "kubelet dies", "kubelet dies", "runtime dies", "host hangs", "userspace freezes", "host loses power",
		"host loses power; 1 other hosts fall silent", "host cannot be reached; host is cut from the witnesses",
		"host loses the API; host cannot be reached; host is cut from the witnesses",
		"host loses the API; host cannot be reached; host is cut from the witnesses")...)
	for range r.IntN(3) {
		s.add(begin+time.Duration([]int{0, 3, 10, 15, 20, 70, 400}[r.IntN(7)])*time.Second, lasts(),
			chooseOne(r, "leader changes", "leader changes", "replicas cannot be read", "host loses power", "host reboots", "kubelet dies",
				"host cannot be reached; host is cut from the witnesses", "device ipmi refuses commands")...)
	}
	if dropAt := begin + time.Minute + time.Duration(r.IntN(300))*time.Second; r.IntN(2) == 1 {
		s.add(dropAt, 0, "engine drops a replica on another host")
		s.add(dropAt+20*time.Second, 0, chooseOne(r, "", "host reboots", "host loses power")...) // only the next engine shows the loss
	}
	return s
}
