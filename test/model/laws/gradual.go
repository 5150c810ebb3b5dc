// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/test/model/world"
)

// This file has the failures that come slowly, come twice, or take the managers with them.

const managersMove = "managers start on other nodes"

func chooseSeconds(r *rand.Rand, choices ...int) time.Duration {
	return time.Duration(choices[r.IntN(len(choices))]) * time.Second
}

// gradualSequence has an application fail, or only seem to, before its node. Kubernetes alone gets it back, because an owner
// replaces the machine or because its volume needs no attachment.
func gradualSequence(seed, number uint64) sequence {
	const onAWS = "app db-0; host is an instance of aws; "
	r, s := seeded(seed, number), sequence{boot: "b1"}
	s.add(0, 0, slices.Concat(
		chooseOne(r, onAWS+"Cluster API owns the machine; owner repairs after 1m", onAWS+"Karpenter owns the machine; owner repairs after 2m",
			"app db-0 on driver "+world.FileShareDriver+"; app db-0 belongs to a Deployment; device ipmi; policy whenNotServing=Fence"),
		chooseOne(r, "", "3 witnesses watch"),
		chooseOne(r, "", "app db-0 has no readiness probe"),
		chooseOne(r, "", "", "", "app db-0 is in a mesh"),
	)...)
	at := world.WarmUp + world.Tick*time.Duration(r.IntN(40))
	s.add(at, 0, chooseOne(r, "app db-0 hangs", "app db-0 hangs", "app db-0 stops serving", "app db-0 lets no probe in")...)
	at += chooseSeconds(r, 2, 5, 12, 25, 70, 200, 400)
	s.add(at, 0, chooseOne(r, "userspace freezes", "userspace freezes", "kubelet freezes", "kubelet dies", "host loses the API", "host hangs")...)
	s.add(max(world.WarmUp, at+chooseSeconds(r, -20, 2, 12, 60)), 0, chooseOne(r, "", "", "", "leader changes", "leader changes", managersMove)...)
	s.add(at+chooseSeconds(r, 5, 30, 120), 0, chooseOne(r, "", "", "", "host hangs", "userspace freezes")...)
	return s
}

// repeatedSequence has a host fail, return, get a guarded pod and fail again.
func repeatedSequence(seed, number uint64) sequence {
	r, s := seeded(seed, number), sequence{boot: "b1"}
	s.add(0, 0, slices.Concat(
		chooseOne(r, "app db-0", "app db-0; unguarded app files-0; unguarded apps have local volumes"),
		chooseOne(r, "device ipmi", "device ipmi; device pdu", "device ipmi; device ipmi needs 8s"),
		chooseOne(r, "", "3 witnesses watch"),
		chooseOne(r, "", "policy whenNotServing=Fence"),
	)...)
	at := world.WarmUp + world.Tick*time.Duration(r.IntN(40))
	for _, pod := range []string{"db-1", "db-2", "db-3"}[:2+r.IntN(2)] {
		s.add(at, chooseSeconds(r, 25, 40, 90), chooseOne(r, "host hangs", "host hangs", "host loses power", "userspace freezes", "kubelet dies")...)
		s.add(at+chooseSeconds(r, 10, 100, 200), 0, chooseOne(r, "", "", "leader changes", managersMove)...)
		s.add(at+4*time.Minute, 0, "app "+pod+" appears")
		at += 5 * time.Minute
	}
	return s
}

// movedSequence is another sequence in which the managers start on other nodes, shortly before a fault or after it.
func movedSequence(seed, number uint64) sequence {
	r := seeded(^seed, number)
	bases := []func(seed, number uint64) sequence{cloudSequence, cloudSequence, randomSequence, everydaySequence, detachSequence}
	s := bases[r.IntN(len(bases))](seed, number)
	at := max(world.WarmUp, s.firstFault()+chooseSeconds(r, -15, 0, 0, 5, 20, 70))
	s.add(at, 0, chooseOne(r, managersMove, managersMove+"; witnesses start anew")...)
	return s
}
