// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import "slices"

// This file says which pods stay on a fenced host, because they would start on other files elsewhere
// (docs/concepts/fencing.md#pods-on-hostpath-volumes).

// BoundPod is a pod, guarded or not, that has a claim on a directory of the host. The scheduler does not know that.
type BoundPod struct {
	// Name is "namespace/name".
	Name string
	// OutlastsNotReady is true if it needs no further toleration while the Node is not Ready.
	OutlastsNotReady bool
	// OutlastsFence is true if it tolerates both of Holdfast's taints.
	OutlastsFence bool
	// KeptByHoldfast is true if no app guards it, and only the tolerations that Holdfast has given it keep it on a fenced Node.
	KeptByHoldfast bool
}

// GivenUp reports whether nobody waits for the host's own files any more: its machine or its Node is gone or is being removed, or
// a person has attested its loss.
func (s *Snapshot) GivenUp() bool {
	attests := func(a Attestation) bool { return a.Valid && a.BootID == s.Host.BootID }
	readsGone := func(p Power) bool { return p.State == PowerGone }
	switch j := &s.Journal; {
	case j.MachineGone(), s.Machine.Gone.By != "", slices.ContainsFunc(s.Power, readsGone):
		return true
	case s.Machine.Owner.Removes, s.Node.Missing, s.OtherMachine():
		return true
	default:
		return !j.AttestationRefuted() && (j.Proof.ByHuman() || slices.ContainsFunc(s.Attestations, attests))
	}
}

// StaysBound reports whether no proof releases the pod, and the host's next boot starts it.
func (s *Snapshot) StaysBound(w Writer) bool { return w.LooseClaim != "" && !w.Removed && !s.GivenUp() }

// boundUIDs returns the guarded pods that stay bound. A fence by the storage need not cut them off.
func (s *Snapshot) boundUIDs() (uids []string) {
	for i := range s.Writers {
		if s.Writers[i].LooseClaim != "" && s.StaysBound(s.Writers[i]) {
			uids = append(uids, s.Writers[i].UID)
		}
	}
	return uids
}
