// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// What the controllers of workloads, the attach/detach controller and the scheduler do when a pod ends.

// forceDetachAfter is how long the attach/detach controller waits for the kubelet of a Node that is not Ready to unmount a volume.
const forceDetachAfter = 6 * time.Minute

// Replacement is a pod that has ended or left the host, and whose successor has no host yet.
type Replacement struct {
	*Pod
	// Since is when it has ended or left.
	Since time.Duration
	// unwantedAt is since when no pod wants its volume on the host, and detachAt when the driver can have detached it.
	unwantedAt, detachAt time.Duration
	volumeFree           bool
	// uncertain: the attach/detach controller has tried to detach the volume by force, and has failed.
	uncertain bool
}

// runController is the controller that owns a pod.
func (w *World) runController(p *Pod) {
	switch {
	case p.Controller == StatefulSet && p.HasEnded() && !p.Terminating && p.HeldBy == "" && w.mayDelete(p):
		w.deletePod(p)
	case p.Controller == Deployment && p.Terminating && p.OnShare() && w.isUngated(p):
		if !p.replaced {
			if asWithoutHoldfast := p.Unguarded && !w.Alone && w.EvictionDue(); !asWithoutHoldfast {
				w.checkCannotWrite(p, "its replacement starts")
			}
			w.MovedOnTimeout = true
		}
		w.failOver(p)
	case p.Controller == Job && p.HasEnded() && !p.jobDone && !w.Fails("update", "Pod", p.Name):
		if p.jobDone = true; p.Forced {
			w.removePod(p)
		}
	}
}

// PendingSuccessors returns the pods whose successors exist, and have no host yet.
func (w *World) PendingSuccessors() (of []*Pod) {
	for _, r := range w.Replacements {
		if !r.creationRefused && !w.nameIsTaken(r) {
			of = append(of, r.Pod)
		}
	}
	return of
}

// isUngated reports whether a new pod on the same volume starts without asking Holdfast.
func (w *World) isUngated(p *Pod) bool { return w.Alone || p.Unguarded }

// failOver has the volume of a pod detached, and a successor started, as soon as each is possible.
func (w *World) failOver(p *Pod) {
	if !p.replaced && p.Controller != Job {
		r := &Replacement{Pod: p, Since: w.Now}
		p.replaced, r.volumeFree, w.Replacements = true, w.freeVolume(r), append(w.Replacements, r)
	}
}

// replace frees the volume of a pod, and finds a host for its successor. It reports whether it has found one.
func (w *World) replace(r *Replacement) bool {
	if r.ComesBack {
		return w.comeBack(r)
	}
	if r.unwantedAt > 0 && w.hasUnmounted(r) {
		w.reportUnmounted(r.Pod)
	}
	if r.volumeFree = r.volumeFree || w.freeVolume(r); !r.volumeFree || w.awaitsOldPod(r) || w.Cluster.down {
		return false
	}
	switch {
	case r.StartFailure() != "":
		return false
	case r.LooseClaim != "" && w.takesPods() && !w.exists(r.Pod): // the scheduler may choose any host, and this is the best case
		w.startHere(r.Pod)
	case !w.NoSuccessors && r.NoOtherHost == "":
		w.startElsewhere(r.Pod)
	case w.takesPods() && (r.Gone() || !w.exists(r.Pod)):
		w.startHere(r.Pod)
	default:
		return false
	}
	return true
}

// comeBack creates the successor of a pod on the host, where it waits for the kubelet. A volume that is being detached is attached anew
// afterwards.
func (w *World) comeBack(r *Replacement) bool {
	if a := w.Attachment(r.attachmentName()); a != nil && a.Ending && !w.freeVolume(r) {
		return false
	}
	if w.awaitsOldPod(r) || w.Cluster.down || r.StartFailure() != "" {
		return false
	}
	next := w.placeSuccessor(r.Pod)
	next.Running, next.Probed, next.Addresses = false, false, nil
	return true
}

func (w *World) exists(p *Pod) bool { return slices.Contains(w.AllPods(), p) }

// awaitsOldPod reports whether the successor cannot be created yet, or waits at Holdfast's gate.
func (w *World) awaitsOldPod(r *Replacement) bool {
	return w.nameIsTaken(r) || w.gateKeepsSuccessor(r.Pod)
}

func (w *World) nameIsTaken(r *Replacement) bool {
	return r.Controller == StatefulSet && w.exists(r.Pod)
}

// freeVolume is the attach/detach controller. It reports whether another host can use the pod's volume.
func (w *World) freeVolume(r *Replacement) bool {
	if r.OnShare() {
		return true
	}
	if slices.ContainsFunc(w.AllPods(), func(p *Pod) bool { return p.App == r.App && !p.HasEnded() }) {
		return false
	}
	if r.unwantedAt == 0 {
		r.unwantedAt = w.Now
		if w.hasUnmounted(r) {
			w.reportUnmounted(r.Pod)
		}
	}
	r.uncertain = r.uncertain || w.keepsAttachment(r.Pod) && w.forcesDetach(r)
	if r.detachAt == 0 && w.beginsToDetach(r) {
		r.detachAt = w.Now + DetachTime
	}
	attached := r.Unguarded || w.Attachment(r.attachmentName()) != nil
	stuck := w.StuckVolumes && attached && !r.detached // a detach that the driver has confirmed needs no further call
	if r.detachAt == 0 || w.Now < r.detachAt || stuck || w.keepsAttachment(r.Pod) {
		if !w.mayAttachBeside(r) {
			return false
		}
	}
	w.removeAttachment(r.Pod)
	return true
}

// forcesDetach reports whether the attach/detach controller no longer waits for the kubelet to unmount the volume.
func (w *World) forcesDetach(r *Replacement) bool {
	return w.Host.Node.Ready != evidence.ReadyTrue && w.Now-r.unwantedAt >= forceDetachAfter
}

// beginsToDetach reports whether the attachment of a volume that no pod wants is deleted now, or has been.
func (w *World) beginsToDetach(r *Replacement) bool {
	n, a := w.Host.Node, w.Attachment(r.attachmentName())
	forced := w.forcesDetach(r)
	switch {
	case r.Unguarded:
		return w.hasUnmounted(r) || forced || n.OutOfService
	case a == nil || a.Ending:
		return true
	case a.Held: // Holdfast's admission policies refuse the deletion
		r.uncertain = r.uncertain || forced || n.OutOfService
		return false
	}
	w.MovedOnTimeout = w.MovedOnTimeout || forced && !a.Unmounted && !n.Missing
	a.Ending = (a.Unmounted || forced) && !w.Fails("delete", "VolumeAttachment", a.Name)
	if a.Ending && a.OwnFinalizer && w.Storage.detachAt == 0 { // the attacher does not care who has deleted it
		w.Storage.detachAt = w.Now + DetachTime
	}
	return a.Unmounted || forced || n.OutOfService
}

// takesPods reports whether the scheduler places pods on the host.
func (w *World) takesPods() bool {
	n := w.Host.Node
	tainted := n.FencedTaint || n.OutOfService || w.Host.TaintedAt > 0
	return w.KubeletReports() && n.Ready == evidence.ReadyTrue && !n.Missing && !tainted && !w.Host.Cordoned && !w.Cloud.Removes
}

// startHere places the successor of a pod on the host. It takes over the name, also from a Deployment's pod that has finished
// and stays.
func (w *World) startHere(p *Pod) {
	w.Logf("%s starts on this node again", p.Name)
	w.placeSuccessor(p)
}

func (w *World) placeSuccessor(p *Pod) *Pod {
	next := *p
	p.Name += "-ended"
	next.UID, next.Boot, next.HeldBy, next.PinnedBy, next.endingSince, next.startsAt = p.UID+"+", "", "", "", 0, 0
	next.Serves, next.Terminating, next.Forced, next.Removed, next.Evictable, next.detached = false, false, false, false, false, false
	next.Finished, next.Failed, next.rejected, next.ranWhenRejected, next.replaced, next.Running = false, false, false, false, false, true
	if p.LooseClaim != "" {
		next.ToleratesFence, next.ToleratesNotReady, next.ToleratesOutOfService = false, false, false
	}
	next.stopListening()
	next.setReady(false)
	w.placePod(&next)
	return &next
}

func (w *World) startElsewhere(p *Pod) {
	w.Logf("%s starts on another node", p.Name)
	w.checkNotMounted(p)
	w.noteFilesLost(p)
	delete(w.mounts, p.attachmentName())
	w.Successors = append(w.Successors, evidence.Successor{App: p.App, Pod: p.Name, Host: "another"})
	n := len(w.Successors) - 1
	w.Schedule(successorTime, func() { w.successorServes(n) })
}

func (w *World) successorServes(n int) {
	if s := &w.Successors[n]; !w.NeverReady && s.Serving != evidence.ServingYes {
		w.Logf("%s serves on another node", s.Pod)
		s.Serving = evidence.ServingYes
	}
}

// forget takes a pod from the host's lists.
func (w *World) forget(p *Pod) {
	w.Pods = slices.DeleteFunc(w.Pods, func(x *Pod) bool { return x == p })
	w.Unguarded = slices.DeleteFunc(w.Unguarded, func(x *Pod) bool { return x == p })
}

// removeAttachment detaches the pod's volume from the host.
func (w *World) removeAttachment(p *Pod) {
	w.Attached = slices.DeleteFunc(w.Attached, func(a evidence.Attachment) bool { return a.Name == p.attachmentName() })
}
