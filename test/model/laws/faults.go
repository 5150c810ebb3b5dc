// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/model/world"
)

// This file has the rule for drawn seeds: Holdfast's time is compared with that of Kubernetes alone for up to two faults.

const maxComparedFaults = 2

// partsOfCluster begin the sentences of faults that are not the host's.
var partsOfCluster = []string{"managers", "leader", "device", "API", "drill", "witnesses ", "Node ", "replicas "}

// faults counts the faults of a sequence, without their ends. What happens to one part at one moment is one fault.
// A sentence that ends any fault never counts, because the shortest form of a sequence may end one fault with the end of another.
func (s sequence) faults() int {
	ends := slices.Concat(slices.Collect(maps.Values(mends)), slices.Collect(maps.Values(specialMends)))
	faults := map[world.TimedSentence]bool{}
	for _, x := range s.sentences {
		text, part := strings.TrimSpace(x.Sentence), "host"
		if i := slices.IndexFunc(partsOfCluster, func(p string) bool { return strings.HasPrefix(text, p) }); i >= 0 {
			part = partsOfCluster[i]
		}
		describesCluster := x.At == 0 && part != "API"
		if !describesCluster && text != "API accepts all writes" && !slices.Contains(ends, text) {
			faults[world.TimedSentence{At: x.At, Sentence: part}] = true
		}
	}
	return len(faults)
}

// isExcused reports whether the shortest form of a violation has more faults than are compared in time.
func (s sequence) isExcused() bool { return s.drawn && s.faults() > maxComparedFaults }

// judge plays a sequence. If a violation is excused, noted has it, and the sequence is played again with
// the clauses that hold for any number of faults.
func judge(t *testing.T, s sequence, choice int) (judged sequence, c *comparison, noted string) {
	if c = play(t, s, choice); c.broken == "" || !s.drawn {
		return s, c, ""
	}
	short, told := shortest(t, s, choice)
	if !short.isExcused() {
		return s, c, ""
	}
	s.untimed = true
	return s, play(t, s, choice), "slower after many faults: " + told
}

// owes reports whether a harm counts. After many faults, only those count that Holdfast keeps up by an act of its own: a host
// that it has switched off without asking for a person, and a dead pod that it has pinned.
func (c *comparison) owes(what harm) bool {
	switch {
	case !c.untimed:
		return true
	case what.kind == hostOff:
		return c.with.Last.Advice().Blocked == ""
	case what.kind == deadEndpoint:
		return slices.ContainsFunc(c.with.Pods, func(p *world.Pod) bool { return p.App == what.app && p.PinnedBy != "" })
	default:
		return false
	}
}
