// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// longhornAfterDeath returns the replicas with other hosts that all live on.
func (h Host) longhornAfterDeath() evidence.Longhorn {
	l := evidence.Longhorn{Replicas: h.Replicas}
	l.AddLeases(func(string) evidence.Lease {
		return evidence.Lease{Read: true, At: lookedAt, Duration: leaseDuration, Moved: true, NotBefore: lookedAt}
	})
	return l
}

// heldForReplica explains a wait that only a person ends. It names no volume, because that may be another tenant's.
func (h Host) heldForReplica() Result {
	if h.Replicas.Unread != "" {
		return held(plan.WritesAtStake, "the manager cannot read Longhorn's replicas ("+h.Replicas.Unread+"): "+allowReadingReplicas)
	}
	return held(plan.WritesAtStake, "the node has the only good replica of a guarded Longhorn volume: "+rebuildReplicas)
}

const (
	allowReadingReplicas = "let the ServiceAccount holdfast-manager list replicas.longhorn.io"
	rebuildReplicas      = "let Longhorn rebuild the volume's other replicas"
)

// replicaWait returns the wait for writes that only the host may have, if the fence would otherwise come after the given time. It is
// zero if there is none. A watchdog's reset ends the wait for a host that is cut off.
func (h Host) replicaWait(death Death, silence time.Duration, byWatchdog bool) Term {
	setsBack := func(v evidence.ReplicatedVolume) bool { return v.InUse && v.HasNoOther() && !v.StaleSince.IsZero() }
	writesAlone := func(v evidence.ReplicatedVolume) bool {
		return v.Attached && v.Here && !v.HasNoOther() && plan.OutlastsPatience(silence, v)
	}
	mayComeBack := death != PowerLoss && !byWatchdog
	switch volumes := h.Replicas.Volumes; {
	case slices.ContainsFunc(volumes, setsBack), h.Replicas.Unread != "" && len(volumes) > 0:
		return Term{Setting: "the only good replica of an unguarded Longhorn volume", Takes: plan.UnguardedReplicaWait(h.Policy)}
	case mayComeBack && slices.ContainsFunc(volumes, writesAlone):
		return Term{Setting: "writes that only the node's Longhorn replica may have", Takes: plan.KeptByKubernetes}
	case mayComeBack && h.NotReady && slices.ContainsFunc(volumes, h.Replicas.MayLagUnseen):
		return Term{Setting: "writes that Longhorn has not watched", Takes: plan.KeptByKubernetes}
	default:
		return Term{}
	}
}

// LeavesServices is in the message of a pod that a dead kubelet takes out of its Services. The plugin looks for it there.
const LeavesServices = "if only the kubelet dies, the pod leaves its Services after about 50 s"

// IfKubeletDies says what a dead kubelet costs a pod on Longhorn, as a clause that follows another. It is empty for other pods.
func (h Host) IfKubeletDies(p Pod) string {
	if !h.Replicas.MayDropReplica(p.Volumes) {
		return ""
	}
	return "; " + LeavesServices + ", because Longhorn stops watching its replicas, unless onKubeletFailure.repair: RestartKubelet has brought the kubelet back"
}
