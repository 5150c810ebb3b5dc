// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has what is special about a ban that is the host's fence (docs/guides/ceph.md#the-blocklist-as-a-fence).

// BansMustStay reports whether a ban may be all that keeps the incident's boot from writing. The other bans then stay too, because
// Ceph has one entry for an address, whichever class has asked for it.
func (f *Facts) BansMustStay() bool {
	stands := func(b evidence.Ban) bool { return b.IsFence && b.State != evidence.BanLifting && !b.State.Ended() }
	return !f.found.BootEnded && slices.ContainsFunc(f.seen.Storage.Bans, stands)
}

// taintWhileBanned keeps pods from any Node of the host's name while the ban stays, as from one that was created anew. They could
// attach no volume there, and no incident would protect them. The taint must not make a pod of the old boot look as if it had
// been kept out.
func (p *planner) taintWhileBanned() {
	n, j := p.seen.Node, p.seen.Journal
	holds := slices.ContainsFunc(p.seen.Writers, func(w evidence.Writer) bool { return w.Held })
	allReleased := j.ProofRecorded && len(j.UnreleasedPods) == 0 && p.seen.Listed && !holds
	if n.Read && !n.Missing && !n.FencedTaint && allReleased && p.BansMustStay() && len(p.out.Only(Taint)) == 0 {
		p.add(Action{Kind: Taint, Why: BanStays})
	}
}

// ConfirmBanWithin is how long csi-addons may take to confirm a ban before a human is told. If its controller was on the host,
// Kubernetes has replaced it by then.
const ConfirmBanWithin = 8 * time.Minute

// IsPending reports whether the first request for a ban has no result yet.
func IsPending(b evidence.Ban) bool { return b.Request == evidence.RequestPending && b.First }

// AwaitsCSIAddons reports whether the fence only waits for csi-addons, and for no longer than the loss of its leader explains.
func (f *Facts) AwaitsCSIAddons() bool {
	return slices.ContainsFunc(f.seen.FenceBans(), func(b evidence.Ban) bool { return IsPending(b) && b.For < ConfirmBanWithin })
}
