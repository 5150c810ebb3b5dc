// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// methodDetach is the name of the simulated profile's method that detaches.
const methodDetach = "detach"

var detachPhrases = []Phrase{
	{"profile detaches volumes of driver <driver>", func(w *World, a []string) error { w.detachBy(a[0]); return nil }},
	{"driver reports success without detaching", noArgs(func(w *World) { w.Storage.enforcesNothing = true })},
	{"volume of <pod> may be attached to many hosts", onPod(func(w *World, p *Pod) {
		p.Volumes = slices.Clone(p.Volumes)
		p.Volumes[0].OneHost = false
		if a := w.Attachment(p.attachmentName()); a != nil {
			a.OneHost, a.AttachedOnly, a.Shared = false, false, true
		}
	})},
	{"attacher loses its last write", noArgs(func(w *World) { w.Storage.losesStatus = true })},
	{"app <pod> has an inline NFS volume", onPod(func(_ *World, p *Pod) {
		p.Volumes = append(p.Volumes, evidence.Volume{Claim: "share", Inline: true, Unattached: true})
	})},
	{"app <pod> writes to a share that it excludes", onPod(func(_ *World, p *Pod) { p.addShare(ExcludedShare, FileShareDriver) })},
	{"app <pod> only reads a share", onPod(func(_ *World, p *Pod) { p.addShare(ReadShare, FileShareDriver) })},
	{"app <pod> only reads an attached share", onPod(func(w *World, p *Pod) {
		v := p.addShare(ReadShare, DefaultDriver)
		w.Attached = append(w.Attached, evidence.Attachment{Name: "att-" + v.Claim, Volume: v.Name, Driver: v.Driver, Handle: v.Handle,
			Claim: p.Namespace + "/" + v.Claim, App: p.App, Attached: true, Shared: true, DriverFinalizer: true})
	})},
	{"unguarded app <pod> has an inline NFS volume", func(w *World, a []string) error {
		i := slices.IndexFunc(w.Unguarded, func(p *Pod) bool { return p.Name == a[0] })
		if i < 0 {
			return fmt.Errorf("no unguarded app %q on the host", a[0])
		}
		w.Unguarded[i].Volumes = append(w.Unguarded[i].Volumes, evidence.Volume{Claim: "share", Inline: true, Unattached: true})
		return nil
	}},
	{"unguarded Deployment <pod> on a share", func(w *World, a []string) error {
		w.addUnguarded(a[0], FileShareDriver)
		w.Unguarded[len(w.Unguarded)-1].Controller = Deployment
		return nil
	}},
	{"human removes the attacher's finalizer of <pod>", onAttachment(func(a *evidence.Attachment) { a.DriverFinalizer = false })},
	{"human removes the attachment of <pod> by force", onPod((*World).removeAttachment)},
}

// The claims of the shares that need no cut.
const (
	ExcludedShare = "uploads"
	ReadShare     = "videos"
)

func (p *Pod) addShare(claim, driver string) evidence.Volume {
	v := evidence.Volume{Claim: claim, Name: claim, Handle: claim, Driver: driver, NeedsNoCut: true, Unattached: driver == FileShareDriver}
	p.Volumes = append(p.Volumes, v)
	return v
}

func onAttachment(change func(*evidence.Attachment)) func(*World, []string) error {
	return onPod(func(w *World, p *Pod) {
		for i := range w.Attached {
			if w.Attached[i].Name == p.attachmentName() {
				change(&w.Attached[i])
			}
		}
	})
}

// detachBy adds a driver to the method that detaches. A new method is on the next level.
func (w *World) detachBy(driver string) {
	d := w.Device(methodDetach)
	if d == nil {
		d = w.AddDevice(methodDetach)
		d.Detaches, d.CoversHost, d.Strength = true, false, evidence.StrengthDetached
	}
	d.CoversDrivers = append(d.CoversDrivers, driver)
}

// Attachment returns a guarded attachment of the host, or nil.
func (w *World) Attachment(name string) *evidence.Attachment {
	if i := slices.IndexFunc(w.Attached, func(a evidence.Attachment) bool { return a.Name == name }); i >= 0 {
		return &w.Attached[i]
	}
	return nil
}

// DeleteAttachment deletes a VolumeAttachment. With Holdfast's finalizer on it, that is a fence.
func (w *World) DeleteAttachment(a *evidence.Attachment) {
	switch {
	case a.OwnFinalizer && w.leaderDiesBeforeCall():
		return
	case a.OwnFinalizer:
		w.Storage.detachAt = w.Now + DetachTime
	case w.StuckVolumes:
		a.DetachError = "the array does not answer"
	default:
		name := a.Name
		w.Schedule(2*DetachTime, func() { // even if its pod is never deleted
			w.Attached = slices.DeleteFunc(w.Attached, func(a evidence.Attachment) bool { return a.Name == name && a.Ending && !w.StuckVolumes })
		})
	}
	a.Ending = true
}

// runAttacher detaches the volumes whose attachments were deleted as a fence, and confirms that.
func (w *World) runAttacher() {
	for _, p := range w.Pods { // a detach that has failed is tried again, also while the pod stays
		if a := w.Attachment(p.attachmentName()); a != nil && a.DetachError != "" && w.Storage.detachAt == 0 && !w.StuckVolumes {
			w.removeAttachment(p)
		}
	}
	for i := range w.Attached {
		switch a := &w.Attached[i]; {
		case w.Storage.detachAt == 0 || w.Now < w.Storage.detachAt || !a.Ending || !a.DriverFinalizer:
		case w.StuckVolumes:
			a.DetachError = "the array does not answer"
		default:
			w.Logf("the driver confirms that %s is detached", a.Volume)
			a.Attached, a.DriverFinalizer, a.DetachError, w.Changed = w.Storage.losesStatus, false, "", true
			for _, p := range slices.Concat(w.Pods, w.Workloads) {
				if a.Name == p.attachmentName() && !w.Storage.enforcesNothing {
					p.detached = true
				}
			}
		}
	}
}

// LetAttachmentEnd removes Holdfast's finalizer. Kubernetes attaches the volume again if its pod is still there.
func (w *World) LetAttachmentEnd(name string) {
	i := slices.IndexFunc(w.Attached, func(a evidence.Attachment) bool { return a.Name == name })
	a := &w.Attached[i]
	if a.OwnFinalizer = false; !a.Ending || a.DriverFinalizer {
		return
	}
	for _, p := range w.Pods {
		if name == p.attachmentName() && !p.HasEnded() {
			a.Ending, a.Attached, a.DriverFinalizer, p.detached = false, true, true, false
			return
		}
	}
	w.Attached = slices.Delete(w.Attached, i, i+1)
}

// attachAgain gives a pod that starts a new attachment, if the last one was deleted while the pod stayed on the host.
func (w *World) attachAgain(p *Pod) {
	if a := w.Attachment(p.attachmentName()); a != nil && a.DriverFinalizer && !a.OwnFinalizer && !w.StuckVolumes {
		a.Ending = false
	}
}

// keepsAttachment reports whether Holdfast's finalizer keeps Kubernetes from attaching the pod's volume elsewhere.
func (w *World) keepsAttachment(p *Pod) bool {
	return slices.ContainsFunc(w.Attached, func(a evidence.Attachment) bool { return a.Name == p.attachmentName() && a.OwnFinalizer })
}

// detachedByKubernetes reports whether the volume of a pod that nobody guards is really taken from the host before its
// successor gets it.
func (w *World) detachedByKubernetes(p *Pod) bool {
	d := w.Device(methodDetach)
	return p.Unguarded && d != nil && !w.Storage.enforcesNothing &&
		!slices.ContainsFunc(p.Volumes, func(v evidence.Volume) bool { return !d.Covers(v.Driver) })
}

// FileShareDriver is a CSI driver whose volumes need no attachment.
const FileShareDriver = "file.csi.example.org"

// AttachedOnly reports whether only the attached host can write to each volume of a pod.
func (w *World) AttachedOnly(p *Pod) bool {
	a := w.Attachment(p.attachmentName())
	return (a == nil || a.OneHost) && !slices.ContainsFunc(p.Volumes, func(v evidence.Volume) bool { return v.Inline || v.Driver == FileShareDriver })
}
