// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// wording has the texts that take the place of the usual ones, which are for a host that is switched off.
type wording struct {
	// lost is the meaning of the verdict Lost.
	lost  string
	steps map[v1alpha1.IncidentStep]string
}

// detached is for a host that is fenced by detaching its volumes. It may still run.
var detached = wording{
	lost: "its guarded volumes are detached, so it cannot write to them, but it may still run",
	steps: map[v1alpha1.IncidentStep]string{
		v1alpha1.StepConfirmed: "the volumes are to be detached",
		v1alpha1.StepFencing:   "Holdfast waits for the drivers to confirm the detach",
		v1alpha1.StepReleasing: "pods are deleted",
	},
}

// banned is for a host that is fenced by Ceph's blocklist. It may still run.
var banned = wording{
	lost: "Ceph refuses it, so it cannot write to its guarded volumes, but it may still run",
	steps: map[v1alpha1.IncidentStep]string{
		v1alpha1.StepConfirmed: "the node is to be put on Ceph's blocklist",
		v1alpha1.StepFencing:   "Holdfast waits for csi-addons to confirm the ban",
		v1alpha1.StepReleasing: "pods are deleted",
	},
}

// gone is for a machine that no longer exists, so that nobody can switch it on.
var gone = wording{
	lost:  "its machine no longer exists",
	steps: map[v1alpha1.IncidentStep]string{v1alpha1.StepResolved: "replacements serve; the machine is gone"},
}

// wordingOf goes by an incident's proof. Without one, it goes by the last attempt, or else by the method that would be used.
func wordingOf(s *cluster.State, h *v1alpha1.HostIncident) wording {
	st, first := &h.Status, s.FirstMethod(h.Spec.NodeName)
	last := v1alpha1.Attempt{Detach: first.ByStorage(), Blocklist: first.Blocklist != nil}
	if n := len(st.Attempts); n > 0 {
		last = st.Attempts[n-1]
	}
	switch {
	case st.Proof != nil:
		return wordingAfter(report.ProofKind(st.Proof))
	case last.Blocklist:
		return banned
	case last.Detach:
		return detached
	default:
		return wording{}
	}
}

// wordingAfter returns the wording for an incident with a proof of this kind.
func wordingAfter(proof evidence.ProofKind) wording {
	switch proof {
	case evidence.ProofDetached:
		return detached
	case evidence.ProofBlocklisted:
		return banned
	case evidence.ProofDeviceGone, evidence.ProofProviderGone, evidence.ProofMachineRemoved:
		return gone
	case evidence.ProofNone, evidence.ProofAttested, evidence.ProofSelfFenced, evidence.ProofPowerOff, evidence.ProofConfirmedOff:
	}
	return wording{}
}

// describeProof says in words what a proof shows, if its name does not.
func describeProof(p *v1alpha1.Proof) string {
	words := string(p.Strength) + " by " + p.Method
	switch kind := report.ProofKind(p); {
	case kind == evidence.ProofProviderGone:
		return words + " (the provider reports that the machine is gone, and the node is silent)"
	case kind.HostMayRun():
		return words + " (the node may still run)"
	default:
		return words
	}
}
