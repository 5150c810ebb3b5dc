// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the advice about bans from Ceph (docs/guides/ceph.md#the-blocklist-as-a-fence).

func describeBan(b evidence.Ban) string {
	return strings.TrimSuffix(fmt.Sprintf("the node's ban from the storage is not lifted (NetworkFence %s): %s", b.Object, b.Failure), ": ")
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
		onlyIf(f.seen.SameBoot() && f.KubeletHealthy())
}

// helpWithReusedAddress tells a human that a ban which must stay keeps another host from Ceph. It is zero if none does.
func helpWithReusedAddress(f *facts) block {
	i := slices.IndexFunc(f.seen.Storage.Bans, func(b evidence.Ban) bool { return b.TakenBy != "" && b.Request != evidence.RequestMissing })
	if i < 0 || !f.BansMustStay() {
		return block{}
	}
	return helpWithLastingBan(f).and("Node " + f.seen.Storage.Bans[i].TakenBy + " has a banned address now, and cannot use Ceph unless it gets another")
}
