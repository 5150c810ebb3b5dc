// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

// resetConnections starts to reset, in the background, connections to the address of a released pod, and journals that.
func (r *round) resetConnections(address string) {
	left, first := r.Journal.BeginReset(address, r.Hosts.Now())
	if left > 0 {
		r.Resetter.Begin(r.Seen.Host.Node, address, left)
	}
	if first {
		r.tellerTo(nil)("Normal", "ResetConnections", "node %s is lost: connections to %s are reset on the other nodes", r.Seen.Host.Node, address)
	}
	if n := r.Journal.AddressesWithoutReset(); first && n > 0 {
		r.tellerTo(nil)("Warning", "ResetConnections", "node %s is lost: connections to %d more addresses are not reset, because the incident lists no more. "+
			"Their clients wait for their own timeouts", r.Seen.Host.Node, n)
	}
}

// stopReset ends the resets for an address, also those that another leader started.
func (r *round) stopReset(address, because string) {
	r.Resetter.Stop(r.Seen.Host.Node, address, because)
	r.noteResets()
	r.Journal.EndReset(address, because, r.Hosts.Now())
}

// noteResets updates the progress of the connection resets.
func (r *round) noteResets() {
	for _, a := range r.Seen.Addresses {
		if progress, known := r.Resetter.Progress(a.IP); known {
			r.Journal.NoteReset(a.IP, progress.Hosts, progress.Done, progress.Connections)
		}
	}
}
