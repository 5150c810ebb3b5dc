// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"sync"
)

// suspicions has the hosts that a reader or that of its observer watches closely. The probes of a host end when neither does.
type suspicions struct{ sync.Map }

type suspicion struct {
	host       string
	ofObserver bool
}

// Suspect probes the host's kubelet port, and first has its peers probe the host. If nothing answers this process, and the
// peers do not answer either, this process is cut off. So the peers must have been asked before.
func (r *Reader) Suspect(ctx context.Context, s *State) {
	r.suspicions.Store(suspicion{s.Seen.Host.Node, r.observeOnly}, true)
	r.Agents.Suspect(ctx, s.Seen.Host.Node)
	r.Prober.WatchPort(s.kubelet)
}

// Suspects reports whether this reader watches the host closely.
func (r *Reader) Suspects(host string) bool {
	_, does := r.suspicions.Load(suspicion{host, r.observeOnly})
	return does
}

// EndSuspicion undoes Suspect.
func (r *Reader) EndSuspicion(host string) {
	r.suspicions.Delete(suspicion{host, r.observeOnly})
	if _, other := r.suspicions.Load(suspicion{host, !r.observeOnly}); !other {
		r.Prober.UnwatchPort(host)
		r.Agents.Unsuspect(host)
	}
}
