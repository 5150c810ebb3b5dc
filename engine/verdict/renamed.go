// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says when an attestation counts for a machine that has booted again under another name
// (docs/adr/0032-a-machine-under-another-name.md).

// possibleReturns returns the twins that may be the host's next boot, and whose kubelets report in place of the host's.
func (in *input) possibleReturns() (twins []evidence.Twin) {
	for _, t := range in.Twins {
		reports := t.Lease.Read && !in.policy.LeaseLate(t.Lease)
		if in.leaseLate && reports && in.MayBeNextBoot(t) {
			twins = append(twins, t)
		}
	}
	return twins
}

// likelyReturn returns the twin to tell people about, or the zero value. There is none while the old boot is known to go on.
func (in *input) likelyReturn() evidence.Twin {
	twins := in.possibleReturns()
	_, agentAnswers := in.CurrentReport()
	if len(twins) == 0 || agentAnswers || len(in.serving) > 0 {
		return evidence.Twin{}
	}
	return twins[max(0, slices.IndexFunc(twins, func(t evidence.Twin) bool { return t.HasAddress }))]
}

// attestedReturn returns the twin that an attestation names, or the zero value.
func (in *input) attestedReturn(a evidence.Attestation) evidence.Twin {
	for _, t := range in.possibleReturns() {
		if t.Node == a.ReturnedAs {
			return t
		}
	}
	return evidence.Twin{}
}

// attestedSilence returns how long the attested boot has been silent, or what speaks against the attestation.
func (in *input) attestedSilence(a evidence.Attestation) (silence time.Duration, missing string) {
	twin := in.attestedReturn(a)
	switch {
	case a.ReturnedAs != twin.Node:
		return 0, "returnedAs must name a Node that has this machine's system UUID and another boot, has registered since this node's last report, and reports now"
	case in.Lease.RenewedSince(a):
		return 0, "Lease showed life since"
	case twin.HasAddress:
		return in.silenceBehind(twin, a)
	}
	silence = in.statements.confirmedSilenceSince(in.Snapshot, a.FirstSeen)
	return silence, in.missingForStatement(a.Source(), a.FirstSeen, silence > 0)
}

// silenceBehind is for a twin at the host's address. It explains that the port answers and that the device reads On, and no
// other sign of life.
func (in *input) silenceBehind(twin evidence.Twin, a evidence.Attestation) (silence time.Duration, missing string) {
	stated := a.FirstSeen
	old := in.WithoutAnswersOf(twin)
	old.Cluster.ObservedFor = old.Cluster.ConnectedFor // many hosts are late if many were renamed
	_, life := old.LifeSince(stated)
	life = cmp.Or(life, old.ReportOf(a.Source()).OutlivedBy)
	switch {
	case !in.Journal.Open() || !in.Listed:
		return 0, "the incident or the pods of the node cannot be read"
	case life != "":
		return 0, life + " showed life since"
	case !twin.Lease.Moved || twin.Lease.RenewalSeen() <= stated:
		return 0, "it counts when node " + twin.Node + " has renewed its lease"
	case old.SilentFor() < in.statements.ConfirmAfter, len(in.serving) > 0:
		return 0, "the silence is not confirmed"
	}
	return old.SilentFor(), ""
}
