// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/test/model/world"
)

// hostPathSequence has pods whose files are in a directory of the host, beside a neighbour that may move.
func hostPathSequence(seed, number uint64) sequence {
	const byStorage = "policy minimumProof=Detached; "
	r, s := seeded(seed, number), sequence{boot: "b1"}
	lasts := func() time.Duration { return time.Duration([]int{0, 0, 17, 50, 240, 720}[r.IntN(6)]) * time.Second }
	s.add(0, 0, slices.Concat(
		chooseOne(r, "app db-0; app db-0 is on a hostPath volume"),
		chooseOne(r, "", "", "app db-0 belongs to a Deployment"),
		chooseOne(r, "", "app db-1", "app db-1"),
		chooseOne(r, "", "unguarded app web-0; app web-0 is on a hostPath volume"),
		chooseOne(r, "", "device ipmi", "device ipmi", "device ipmi; 3 witnesses watch", byStorage+"profile detaches volumes of driver csi.example.org"),
		chooseOne(r, "", "", "host needs 150s to boot", "host needs 6m to boot"),
	)...)
	at := world.WarmUp + world.Tick*time.Duration(r.IntN(40))
	for range 1 + r.IntN(2) {
		s.add(at, lasts(), chooseOne(r, "host hangs", "host hangs", "host pauses for 16s", "host loses power", "host reboots", "kubelet dies",
			"userspace freezes", "host loses the API; host cannot be reached; host is cut from the witnesses", "leader changes")...)
		at += time.Duration([]int{3, 17, 30, 70, 400}[r.IntN(5)]) * time.Second
	}
	return s
}

// checkFiles is the law for data in a directory of the host: no pod starts without it while Kubernetes alone leaves the pod there,
// unless the host was given up.
func (c *comparison) checkFiles() {
	w := c.with
	if len(w.WithoutFiles) == 0 || len(c.helped) > 0 {
		return
	}
	givenUp := w.hasExecuted("human ") || w.Host.Destroyed
	for _, p := range c.alone.AllPods() {
		neverLeft := p.UID == "uid-"+p.Name && !p.Terminating && !p.HasEnded()
		if neverLeft && !givenUp && slices.Contains(w.WithoutFiles, p.App) {
			c.breaks("%s keeps its files with Kubernetes alone, and not with Holdfast", p.App)
		}
	}
}
