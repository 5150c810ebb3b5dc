// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import "github.com/holdfast-dev/holdfast/engine/evidence"

// OwnHostReport is what the agents on other hosts report about the host that this process runs on.
type OwnHostReport struct {
	// On is true if agents are configured.
	On bool
	// Expected counts the peers that should answer this process. Answering counts those of them that answered the last
	// request, and Suspecting those of the latter whose gossip suspects the host or has declared it dead.
	Expected, Answering, Suspecting int
	// AnsweredLately counts the peers that have answered lately, whether the API shows their hosts as ready or not.
	AnsweredLately int
}

// OwnHostReport returns the present report. Without agents it is the zero value.
func (w *Agents) OwnHostReport() (out OwnHostReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.on {
		return out
	}
	out.On = true
	for node, v := range w.peers {
		if node == w.OwnHost || !v.answeredOnce {
			continue
		}
		if w.answeredLately(v) {
			out.AnsweredLately++
		}
		if !w.expected(v) {
			continue
		}
		out.Expected++
		if v.stop == nil || !v.answered {
			continue
		}
		out.Answering++
		if s := v.views[w.OwnHost]; s != nil && (s.State == evidence.GossipSuspect || s.State == evidence.GossipDead) {
			out.Suspecting++
		}
	}
	return out
}
