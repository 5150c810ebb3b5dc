// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import "time"

// A mounted file system is a writer too: the kernel writes its journal and its dirty pages long after the last process has ended.

// unmountTime is how long a kubelet needs to unmount a volume, and to leave it out of its next status.
const unmountTime = 5 * time.Second

var mountPhrases = []Phrase{
	{"unmounts fail", noArgs(func(w *World) { w.Host.unmountsFail = true })},
	{"unmounts work", noArgs(func(w *World) { w.Host.unmountsFail = false })},
	{"human overrides the hold of the volume of <pod>", func(w *World, a []string) error {
		if attached := w.Attachment("att-" + a[0]); attached != nil {
			attached.Overridden = true
		}
		return nil
	}},
	{"human overrides the hold of <pod>", onPod(func(w *World, p *Pod) {
		p.HoldFinalizer = false
		w.deletePod(p)
	})},
}

// mount is a guarded volume that the Node lists as in use.
type mount struct {
	// boot is the one whose kernel has the volume mounted. It is empty after an orderly shutdown.
	boot string
}

// ListsInUse reports whether the Node lists the pod's first volume as in use.
func (w *World) ListsInUse(p *Pod) bool {
	_, listed := w.mounts[p.attachmentName()]
	return listed
}

// hasUnmounted reports whether the kubelet tells the API server that it does not use the volume of a pod that has ended.
func (w *World) hasUnmounted(r *Replacement) bool {
	h := &w.Host
	mountedIn := r.Boot
	if m, listed := w.mounts[r.attachmentName()]; listed {
		mountedIn = m.boot
	}
	succeeds := !h.NoStorage && !h.unmountsFail && w.Now-r.unwantedAt >= unmountTime
	kubeletWorks := w.KubeletReports() && !h.RuntimeDown && !h.ShuttingDown
	return kubeletWorks && (succeeds || mountedIn != h.Boot)
}

// reportUnmounted takes the pod's first volume off the Node's list.
func (w *World) reportUnmounted(p *Pod) {
	delete(w.mounts, p.attachmentName())
	if a := w.Attachment(p.attachmentName()); a != nil && !a.Unmounted {
		a.Unmounted = true
		w.Changed = true
	}
}

// unmountUnreported is the last step of an orderly shutdown, when no kubelet runs any more.
func (w *World) unmountUnreported() {
	for name := range w.mounts {
		w.mounts[name] = mount{}
	}
}

// checkNotMounted records a violation if another host gets the pod's volume while this one can write to it through a mount.
func (w *World) checkNotMounted(p *Pod) {
	if w.MayWrite(p) {
		return // its process was the violation already
	}
	mounted := w.mounts[p.attachmentName()].boot == w.Host.Boot && p.Volumes[0].OneHost
	storageKeepsApart := w.Cloud.deletes && w.AttachedOnly(p)
	first := *p
	first.Volumes = p.Volumes[:1]
	w.never(mounted && !storageKeepsApart && w.reachesVolumes(&first, w.bannedDrivers(p)),
		"the volume of "+p.Name+" is still mounted, but another node gets it")
}

// mayAttachBeside reports whether another host gets a volume that is still attached to this one. After a detach that has failed,
// the attach/detach controller calls the attachment uncertain, and overlooks it when it checks for a second one. Only Holdfast's
// admission policies refuse that.
func (w *World) mayAttachBeside(r *Replacement) bool {
	a := w.Attachment(r.attachmentName())
	if a == nil || !r.uncertain || w.StuckVolumes { // an array that does not answer attaches nothing either
		return false
	}
	return !a.Exclusive || a.Overridden
}
