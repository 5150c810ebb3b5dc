// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
)

// This file has the advice for a fence that may discard writes to a Longhorn volume (docs/guides/longhorn.md).

// whyWritesAreAwaited explains the refusal WritesAtStake.
func whyWritesAreAwaited(f *facts) string {
	if f.OnlyPersonGivesUp() {
		return f.whySetBack(plan.GuardedVolumes)
	}
	stake, left := f.WritesAwaited()
	switch volume := f.seen.Longhorn.Describe(stake.ReplicatedVolume); stake.Risk {
	case plan.SetBack:
		return getsAnother(f.whySetBack(plan.UnguardedVolumes), left)
	case plan.Unwatched:
		return getsAnother("the node has run while Longhorn did not watch the replicas of "+volume, left)
	default:
		return getsAnother("the node may have writes to "+volume+" that no other replica has", left)
	}
}

// whySetBack says why a fence may set such a volume back to an old replica. It is empty if it would not.
func (f *facts) whySetBack(kind plan.VolumeKind) string {
	l := &f.seen.Longhorn
	v, found := f.MaySetBack(kind)
	if l.Unread != "" {
		return reasonIf(found, "the node may have the only good replica of a volume, because Longhorn's replicas cannot be read ("+quote(l.Unread)+")")
	}
	return reasonIf(found, "the node has the only good replica of "+l.Describe(v))
}

// helpWithWrites is for a host that gets time to come back with its writes.
func helpWithWrites(f *facts) block {
	switch {
	case f.OnlyPersonGivesUp():
		return helpWithLastReplica(f, "")
	case f.whySetBack(plan.UnguardedVolumes) != "":
		return blocked("", "", f.bringReplicaBack(), f.giveUp())
	default:
		return blocked("", "", justWait, do(DoRepairNetwork, "If the node runs, repair its network or its kubelet, which keeps those writes."), f.giveUp())
	}
}

func helpWithLastReplica(f *facts, reason BlockReason) block {
	var apps []string
	for _, w := range f.policy.ToRelease(f.seen) {
		apps = append(apps, "app "+w.App)
	}
	apps = slices.Compact(slices.Sorted(slices.Values(apps)))
	if len(apps) > namedApps {
		apps = append(apps[:namedApps], fmt.Sprintf("%d more", len(apps)-namedApps))
	}
	situation := f.whySetBack(plan.GuardedVolumes) + ", so " + subjectOfAll(apps) + " for the node" + reasonIf(!f.found.MachineGone, f.whyNoProof())
	allowReading := do(DoRepairManager, "If the manager may not list replicas.longhorn.io, have an administrator give it that right.")
	return blocked(reason, situation, f.bringReplicaBack(), allowReading.onlyIf(f.seen.Longhorn.Unread != ""), f.giveUp(), f.leaveProfile())
}

// namedApps limits the apps in a message. status.pods has all.
const namedApps = 5

func subjectOfAll(apps []string) string {
	if len(apps) == 1 {
		return apps[0] + " waits"
	}
	return strings.Join(apps, ", ") + " wait"
}

func (f *facts) bringReplicaBack() remedies {
	if f.found.MachineGone {
		return do(DoCheck, "The machine no longer exists. Check whether its disk or a backup has newer data than the other replicas.")
	}
	return do(DoBoot, "Reboot the node, or switch it on.")
}

// withoutSalvage adds to each step that boots the host what keeps Longhorn from going back to an old replica. After a boot, Longhorn
// fails the host's replicas and salvages at once, but leaves out those on a disk that is not schedulable yet.
func withoutSalvage(f *facts, all remedies) remedies {
	_, guarded := f.MaySetBack(plan.GuardedVolumes)
	_, unguarded := f.MaySetBack(plan.UnguardedVolumes)
	if !guarded && !unguarded || !f.seen.SameBoot() {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		if r := &all[i]; r.Kind == DoBoot {
			r.Text = "First have an administrator set Longhorn's auto-salvage to false, or writes are lost. " +
				r.Text + " Undo that once its disk is Schedulable anew."
			r.Target = cmp.Or(f.seen.Longhorn.Namespace, "longhorn-system")
		}
	}
	return all
}

// costOfGivingUp says which writes a failover would lose, as a sentence that follows another. It is empty if none.
func (f *facts) costOfGivingUp() string {
	l := &f.seen.Longhorn
	switch since := f.SetBackTo(); {
	case f.WasFenced():
		return ""
	case !since.IsZero():
		return " Longhorn then goes back to an old replica, and may lose all writes since " + since.UTC().Format(time.RFC3339) + "."
	case l.Unread != "" && len(l.Volumes) > 0:
		return " Longhorn may then go back to an old replica. Its Replicas have the time since which writes are lost, in spec.failedAt."
	case !f.seen.UnwatchedSince().IsZero():
		return " Longhorn may then lose the writes since " + f.seen.UnwatchedSince().UTC().Format(time.RFC3339) + "."
	default:
		_, alone := f.MayWriteAlone()
		return reasonIf(alone, " Longhorn may then lose the writes since the node fell silent.")
	}
}

// LonghornEndsTraffic says why a held pod on Longhorn is out of its Services.
const LonghornEndsTraffic = "a pod on Longhorn gets no traffic while its Node is not Ready, because Longhorn then does not notice which replicas miss a write"

var allowRestart = do(DoCheck, "For the next time, enable witness agents and set onKubeletFailure.repair: RestartKubelet in the app.")

func (f *facts) anyKeptFromClients() bool {
	return slices.ContainsFunc(f.seen.Writers, f.KeptFromClients)
}
