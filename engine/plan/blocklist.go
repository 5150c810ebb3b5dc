// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has what is special about a ban that is the host's fence (docs/guides/ceph.md#the-blocklist-as-a-fence).

// bansMustStay reports whether a ban may be all that keeps the incident's boot from writing. The other bans then stay too, because
// Ceph has one entry for an address, whichever class has asked for it.
func (f *facts) bansMustStay() bool {
	stands := func(b evidence.Ban) bool { return b.IsFence && b.State != evidence.BanLifting && !b.State.Ended() }
	return !f.found.BootEnded && slices.ContainsFunc(f.seen.Storage.Bans, stands)
}

// helpWithLastingBan says how a human ends such a ban.
func helpWithLastingBan(f *facts) block {
	h := f.seen.Host
	return block{BlockBanMustStay, fmt.Sprintf("only Ceph's blocklist keeps machine %s from writing, so its ban stays: boot that machine under the Node's name. "+
		"If it is out of service for good, create a HostAttestation with nodeName %s, bootID %s and machineRemoved %s", h.SystemUUID, h.Node, h.BootID, h.SystemUUID)}
}

// taintSuccessor keeps pods from a Node that was created anew while the ban stays. They could attach no volume there, and
// no incident would protect them. The taint must not make a pod of the old boot look as if it had been kept out.
func (p *planner) taintSuccessor() {
	n := p.seen.Node
	holds := slices.ContainsFunc(p.seen.Writers, func(w evidence.Writer) bool { return w.Held })
	if p.seen.OtherMachine() && !n.FencedTaint && p.seen.Journal.ProofRecorded && len(p.seen.Journal.UnreleasedPods) == 0 && p.seen.Listed && !holds {
		p.add(Action{Kind: Taint, Because: "another machine has the name of a node whose ban stays"})
	}
}

// helpWithReusedAddress tells a human that a ban which must stay keeps another host from Ceph. It is zero if none does.
func helpWithReusedAddress(f *facts) block {
	i := slices.IndexFunc(f.seen.Storage.Bans, func(b evidence.Ban) bool { return b.TakenBy != "" && b.Request != evidence.RequestMissing })
	if i < 0 || !f.bansMustStay() {
		return block{}
	}
	help := helpWithLastingBan(f)
	help.words = "node " + f.seen.Storage.Bans[i].TakenBy + " has a banned address now, and cannot use Ceph unless it gets another. But " + help.words
	return help
}

// ConfirmBanWithin is how long csi-addons may take to confirm a ban before a human is told. If its controller was on the host,
// Kubernetes has replaced it by then.
const ConfirmBanWithin = 8 * time.Minute

func isPending(b evidence.Ban) bool { return b.Request == evidence.RequestPending && b.First }

// awaitsCSIAddons reports whether the fence only waits for csi-addons, and for no longer than the loss of its leader explains.
func (f *facts) awaitsCSIAddons() bool {
	return slices.ContainsFunc(f.seen.FenceBans(), func(b evidence.Ban) bool { return isPending(b) && b.For < ConfirmBanWithin })
}
