// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"sync"
)

// suspicions has the hosts that the Reconciler or its Observer watches closely. The probes of a host end when neither does.
// A nil value has none.
type suspicions struct{ sync.Map }

type suspicion struct {
	host       string
	ofObserver bool
}

func (s *suspicions) has(host string, ofObserver bool) bool {
	if s == nil {
		return false
	}
	_, ok := s.Load(suspicion{host, ofObserver})
	return ok
}

// probeHost probes the host's kubelet port, and first has its peers probe the host. If nothing answers this process,
// and the peers do not answer either, this process is cut off. So the peers must have been asked before.
func (r *Reconciler) probeHost(ctx context.Context, w *hostState) {
	if r.suspicions != nil {
		r.suspicions.Store(suspicion{w.snapshot.Host.Node, r.observing}, true)
	}
	r.Agents.Suspect(ctx, w.snapshot.Host.Node)
	r.Prober.WatchPort(w.kubelet)
}

func (r *Reconciler) endSuspicion(host string) {
	if r.suspicions != nil {
		r.suspicions.Delete(suspicion{host, r.observing})
	}
	if !r.suspicions.has(host, !r.observing) {
		r.Prober.UnwatchPort(host)
		r.Agents.Unsuspect(host)
	}
}
