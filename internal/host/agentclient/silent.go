// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Silent returns the Ready hosts whose agents have not been heard for two minutes, sorted by name. No verdict depends on it.
func (w *Agents) Silent() (hosts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for host, since := range w.silentSince {
		if w.clock.Instant().Sub(since) >= expectAnswerFor {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// noteSilence updates silentSince. The caller holds w.mu.
func (w *Agents) noteSilence() {
	before := w.silentSince
	w.silentSince = map[string]evidence.Instant{}
	for name, h := range w.hosts {
		if !w.on || !h.Ready || h.NoAgent || w.isHeard(name) {
			continue
		}
		since, known := before[name]
		if !known {
			since = w.clock.Instant()
		}
		w.silentSince[name] = since
	}
}

// isHeard reports whether an agent answers this process or, if it is not asked, the agents that do.
func (w *Agents) isHeard(host string) bool {
	if v := w.peers[host]; v != nil && v.stop != nil {
		return v.answered
	}
	for _, by := range w.peers {
		if s := by.views[host]; by.stop != nil && by.answered && s != nil && s.State == evidence.GossipAlive {
			return true
		}
	}
	return false
}
