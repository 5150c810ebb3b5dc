// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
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

// helpWithLastingBan says how a human ends such a ban. Only the machine's removal does that without a boot.
func helpWithLastingBan(f *facts) block {
	removal := do(DoAttestRemoval, "If it will never run again, cut its power and take it out of service. Only then run this command, with your reason."+twoWriters)
	return blocked(BlockBanMustStay, "only Ceph's blocklist keeps the machine of "+f.seen.Host.Node+" from writing, so its ban stays",
		do(DoBoot, "Boot that machine under the Node's name. Do not lift the ban."), removal.onlyIf(f.mayBeAttested() && f.seen.Host.SystemUUID != ""), f.leaveProfile())
}

// rebootBeforeBan warns that a pending ban would hit a node that is back. A ban is never taken back within its boot, because
// csi-addons may be carrying it out.
func rebootBeforeBan(f *facts) remedies {
	return do(DoBoot, "Before any repair, drain the node as far as the hold allows, and reboot it. It would otherwise lose its Ceph volumes when the ban is carried out.").
		onlyIf(f.seen.SameBoot() && f.kubeletHealthy())
}

// taintWhileBanned keeps pods from any Node of the host's name while the ban stays, as from one that was created anew. They could
// attach no volume there, and no incident would protect them. The taint must not make a pod of the old boot look as if it had
// been kept out.
func (p *planner) taintWhileBanned() {
	n, j := p.seen.Node, p.seen.Journal
	holds := slices.ContainsFunc(p.seen.Writers, func(w evidence.Writer) bool { return w.Held })
	allReleased := j.ProofRecorded && len(j.UnreleasedPods) == 0 && p.seen.Listed && !holds
	if n.Read && !n.Missing && !n.FencedTaint && allReleased && p.bansMustStay() && len(p.out.Only(Taint)) == 0 {
		p.add(Action{Kind: Taint, Because: "the Node has the name of a node whose ban stays"})
	}
}

// helpWithReusedAddress tells a human that a ban which must stay keeps another host from Ceph. It is zero if none does.
func helpWithReusedAddress(f *facts) block {
	i := slices.IndexFunc(f.seen.Storage.Bans, func(b evidence.Ban) bool { return b.TakenBy != "" && b.Request != evidence.RequestMissing })
	if i < 0 || !f.bansMustStay() {
		return block{}
	}
	return helpWithLastingBan(f).and("Node " + f.seen.Storage.Bans[i].TakenBy + " has a banned address now, and cannot use Ceph unless it gets another")
}

// ConfirmBanWithin is how long csi-addons may take to confirm a ban before a human is told. If its controller was on the host,
// Kubernetes has replaced it by then.
const ConfirmBanWithin = 8 * time.Minute

func isPending(b evidence.Ban) bool { return b.Request == evidence.RequestPending && b.First }

// awaitsCSIAddons reports whether the fence only waits for csi-addons, and for no longer than the loss of its leader explains.
func (f *facts) awaitsCSIAddons() bool {
	return slices.ContainsFunc(f.seen.FenceBans(), func(b evidence.Ban) bool { return isPending(b) && b.For < ConfirmBanWithin })
}
