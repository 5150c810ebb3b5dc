// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

// resetConnections starts to reset, in the background, connections to the address of a released pod, and journals that.
func (r *round) resetConnections(address string) {
	left, first := r.state.Journal.BeginReset(address, r.reconciler.Hosts.Now())
	if left > 0 {
		r.reconciler.Resetter.Begin(r.state.Seen.Host.Node, address, left)
	}
	if first {
		r.tellerTo(nil)("Normal", "ResetConnections", "node %s is lost: connections to %s are reset on the other nodes", r.state.Seen.Host.Node, address)
	}
	if n := r.state.Journal.AddressesWithoutReset(); first && n > 0 {
		r.tellerTo(nil)("Warning", "ResetConnections", "node %s is lost: connections to %d more addresses are not reset, because the incident lists no more. "+
			"Their clients wait for their own timeouts", r.state.Seen.Host.Node, n)
	}
}

// stopReset ends the resets for an address, also those that another leader started.
func (r *round) stopReset(address, because string) {
	r.reconciler.Resetter.Stop(r.state.Seen.Host.Node, address, because)
	r.noteResets()
	r.state.Journal.EndReset(address, because, r.reconciler.Hosts.Now())
}

// noteResets updates the progress of the connection resets.
func (r *round) noteResets() {
	for _, a := range r.state.Seen.Addresses {
		if progress, known := r.reconciler.Resetter.Progress(a.IP); known {
			r.state.Journal.NoteReset(a.IP, progress.Hosts, progress.Done, progress.Connections)
		}
	}
}
