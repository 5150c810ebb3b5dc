// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// What the parts of a failover usually take. They come from docs/results, and make test-setup compares their sum with a failover
// on each kind of cluster.
const (
	// usuallyProvenOff is the time until a loss of power is proven.
	usuallyProvenOff = 7 * time.Second
	// usuallySwitchedOff is the time from the decision to fence until the proof. That is 1 s with a BMC that answers at once, and
	// 20 s with one that is slow and limits its sessions. Nothing tells beforehand which it is, so this lies between them.
	usuallySwitchedOff = 9 * time.Second
	// usuallySlowAPI is what the loss of an API server and of a member of etcd adds to the proof of a loss of power.
	usuallySlowAPI = 5 * time.Second
	// usuallyMounted is the time from the proof until another kubelet has mounted the volume, at its next status update.
	usuallyMounted = 6 * time.Second
	// usuallyReportedGone is the time until the cloud controller reports a terminated instance.
	usuallyReportedGone = 50 * time.Second
)

// Typical returns how long it usually takes until a pod begins to start on another host, if a fence method moves it. The sum of
// a result's terms is a limit instead, in which every timeout is used up.
func (h Host) Typical(death Death, p Pod, withAgents bool) time.Duration {
	proven, silent := usuallyProvenOff, h.Policy.ConfirmAfter
	if !withAgents {
		silent = max(silent, h.Policy.LeaseLateIn(evidence.Lease{Read: true, Duration: leaseDuration}))
	}
	if death != PowerLoss || h.OnlyDetaches() {
		proven = silent + usuallySwitchedOff
	} else if h.Leaders.Takes > 0 {
		proven += usuallySlowAPI
	}
	proven += h.replicaWait(death, silent, false).Takes
	return (proven + h.Leaders.Takes/2 + h.usuallyMoved(p)).Round(time.Second)
}

// WithTypical returns a result whose message has the typical times after the limit, if a fence method moves the pod.
func (h Host) WithTypical(r Result, p Pod, withAgents bool) Result {
	if r.Outcome == Moves && (r.Reason == ReasonFenced || r.Reason == ReasonDetached || r.Reason == ReasonBlocklisted) {
		r.Message += fmt.Sprintf("; it typically starts there after %s if the node loses power, and after %s if it hangs",
			h.Typical(PowerLoss, p, withAgents), h.Typical(Hang, p, withAgents))
		if h.replicaWait(Hang, h.Policy.ConfirmAfter, false).Takes > h.replicaWait(PowerLoss, 0, false).Takes {
			r.Message += "; a hang takes that long because the node may have writes that no other Longhorn replica has: see docs/guides/longhorn.md#when-a-failover-waits"
		}
	}
	return r
}

// TypicalOnceGone is Typical for the forecast of OnceGone.
func (h Host) TypicalOnceGone(p Pod) time.Duration { return usuallyReportedGone + h.usuallyMoved(p) }

// usuallyMoved counts the whole wait of the storage, which is mostly a timeout. A ban runs beside the mount. The pod
// is taken to be in the middle of the attacher's queue.
func (h Host) usuallyMoved(p Pod) time.Duration {
	moved := usuallyMounted + p.Attacher.Takes/2
	if wait := h.storageTerm(p, ReasonFenced).Takes; wait > blocklistTakes {
		return wait + moved
	}
	return moved
}
