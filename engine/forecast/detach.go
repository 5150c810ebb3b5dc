// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"cmp"
	"path"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Reasons why a host cannot be fenced by detaching its volumes, beside ReasonNeighbour.
const (
	// In a forecast, with StaysHeld: The only usable way to fence the node is to detach its volumes or to put it on
	// Ceph's blocklist, and `minimumProof` does not accept that as proof.
	//
	// Remedy: Set `onHostLoss.minimumProof: Detached` in the app, or use a fence device. See docs/guides/without-device.md#detaching-as-a-fence.
	ReasonProofNotAccepted = "ProofNotAccepted"
	// In a forecast, with StaysHeld: The only usable way to fence the node is to detach its volumes or to put it on
	// Ceph's blocklist, and that does not cover one of the volumes.
	//
	// Remedy: Do what the message says for that volume, or use a fence device. See docs/guides/without-device.md#detaching-as-a-fence.
	ReasonVolumeNotCovered = "VolumeNotCovered"
)

// Obstacle is what keeps Holdfast from detaching the volumes of a host. The zero value is none.
type Obstacle struct {
	Reason string
	// Message has the remedy, and names no other app. Neighbours are the other apps that cause it.
	Message    string
	Neighbours []string
}

// detachDrivers returns the drivers of all methods that detach.
func (h Host) detachDrivers() (drivers []string) {
	for _, m := range h.Methods {
		drivers = append(drivers, m.Detaches...)
	}
	return drivers
}

// Detaches reports whether the host has a method that detaches.
func (h Host) Detaches() bool { return len(h.detachDrivers()) > 0 }

func (h Host) fencesByStorage() bool { return h.Detaches() || h.Bans() }

// OnlyDetaches reports whether the host has a method that detaches or bans, and no device that is ready.
func (h Host) OnlyDetaches() bool {
	return h.fencesByStorage() && !slices.ContainsFunc(h.Methods, func(m Method) bool { return m.hasDevice() && m.Problem == "" })
}

// WhyNotDetach explains to the app of a pod why the plan would neither detach the volumes of its host nor ban it.
func (h Host) WhyNotDetach(p Pod) Obstacle {
	if own := h.obstacleOf(p); own.Reason != "" {
		return own
	}
	var o Obstacle
	for _, other := range h.Pods {
		switch its := h.obstacleOf(other); {
		case its.Reason == "":
		case other.App == p.App:
			return its
		case !slices.Contains(o.Neighbours, other.App):
			o.Reason, o.Neighbours = ReasonNeighbour, append(o.Neighbours, other.App)
			o.Message = anotherApp + " does not accept " + h.storageFence() + " as proof, or has a volume that it does not cover"
		}
	}
	slices.Sort(o.Neighbours)
	return o
}

// storageFence names the fence without a device that the host has.
func (h Host) storageFence() string {
	if h.Detaches() {
		return "a detach"
	}
	return "a ban"
}

func (h Host) obstacleOf(p Pod) Obstacle {
	if h.Policy.Of(p.App).MinimumProof > evidence.ProofDetached.Strength() {
		return Obstacle{Reason: ReasonProofNotAccepted,
			Message: h.storageFence() + " is not accepted as proof: set both onHostLoss.minimumProof of the app and minimumProof of the FencingProfile to Detached"}
	}
	if p.LooseClaim != "" {
		return Obstacle{} // it stays, and need not be cut off
	}
	drivers := h.detachDrivers()
	for _, v := range evidence.VolumesToCut(p.Volumes) {
		switch {
		case v.Inline:
			return Obstacle{Reason: ReasonVolumeNotCovered,
				Message: "volume " + v.Claim + " of the pod has no claim, so no detach cuts a node off from it: use a fence device, or give a share a claim that the app excludes"}
		case slices.Contains(drivers, v.Driver):
		case h.Bans():
			if why := h.whyNoBanFor(p, v); why != "" {
				return Obstacle{Reason: ReasonVolumeNotCovered, Message: "claim " + v.Claim + " " + why + ": if that lasts, see " + blocklistGuide}
			}
		default:
			return Obstacle{Reason: ReasonVolumeNotCovered,
				Message: "detach.drivers of the FencingProfile does not cover claim " + v.Claim + " (" + cmp.Or(v.Driver, "no CSI volume") + "): add its driver if its detach cuts a node off, or use a fence device"}
		}
	}
	alone := evidence.Snapshot{Listed: true, Writers: []evidence.Writer{{Namespace: path.Dir(p.App), Volumes: p.Volumes}}}
	alone.Attachments = slices.DeleteFunc(slices.Clone(h.Attachments), func(a evidence.Attachment) bool { return !alone.InUse(a) })
	if why := alone.ReadDetach("", 0, drivers, 0).UnreadReason; why != "" {
		return Obstacle{Reason: ReasonVolumeNotCovered, Message: why + ": if that lasts, use a fence device"}
	}
	return Obstacle{}
}
