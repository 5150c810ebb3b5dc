// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// methodDetach is the name of the simulated profile's method that detaches.
const methodDetach = "detach"

var detachPhrases = []phrase{
	{"profile detaches volumes of driver <driver>", func(w *Simulation, a []string) error { w.detachBy(a[0]); return nil }},
	{"driver reports success without detaching", noArgs(func(w *Simulation) { w.storage.enforcesNothing = true })},
	{"volume of <pod> may be attached to many hosts", onAttachment(func(a *evidence.Attachment) { a.ManyHosts = true })},
	{"human removes the attacher's finalizer of <pod>", onAttachment(func(a *evidence.Attachment) { a.DriverFinalizer = false })},
	{"human removes the attachment of <pod> by force", onPod((*Simulation).removeAttachment)},
}

func onAttachment(change func(*evidence.Attachment)) func(*Simulation, []string) error {
	return onPod(func(w *Simulation, p *pod) {
		for i := range w.attached {
			if w.attached[i].Name == "att-"+p.Name {
				change(&w.attached[i])
			}
		}
	})
}

// detachBy adds a driver to the method that detaches. A new method is on the next level.
func (w *Simulation) detachBy(driver string) {
	d := w.device(methodDetach)
	if d == nil {
		d = w.AddDevice(methodDetach)
		d.Detaches, d.CoversHost, d.Strength = true, false, evidence.StrengthDetached
	}
	d.CoversDrivers = append(d.CoversDrivers, driver)
}

// readDetach adds to a snapshot what the manager derives from the attachments.
func (w *Simulation) readDetach(s *evidence.Snapshot) {
	for i, d := range w.devices {
		if d.Detaches {
			s.Power[i] = s.ReadDetach(d.Method, d.Level, d.CoversDrivers, s.At)
		}
	}
	for _, p := range w.unguarded {
		s.OtherVolumes = append(s.OtherVolumes, p.Volumes...)
	}
}

// deleteAttachments is the command of the method that detaches.
func (w *Simulation) deleteAttachments(d *device, id string) {
	for i := range w.attached {
		if a := &w.attached[i]; d.Covers(a.Driver) && !a.Ending {
			a.OwnFinalizer, a.Ending, w.storage.detachAt = true, true, w.now+detachTime
		}
	}
	w.journal.Attempts[slices.IndexFunc(w.journal.Attempts, func(a evidence.Attempt) bool { return a.ID == id })].State = evidence.AttemptAccepted
	w.commanded = append(w.commanded, command{w.host.name, w.now})
	w.observer.changed = true
}

// runAttacher detaches the volumes whose attachments were deleted as a fence, and confirms that.
func (w *Simulation) runAttacher() {
	for i := range w.attached {
		switch a := &w.attached[i]; {
		case w.storage.detachAt == 0 || w.now < w.storage.detachAt || !a.Ending || !a.DriverFinalizer:
		case w.stuckVolumes:
			a.DetachError = "the array does not answer"
		default:
			w.logf("the driver confirms that %s is detached", a.Volume)
			a.Attached, a.DriverFinalizer, a.DetachError, w.observer.changed = false, false, "", true
			for _, p := range slices.Concat(w.pods, w.endedPods) {
				if a.Name == "att-"+p.Name && !w.storage.enforcesNothing {
					p.detached = true
				}
			}
		}
	}
}

// letAttachmentEnd removes Holdfast's finalizer. Kubernetes attaches the volume again if its pod is still there.
func (w *Simulation) letAttachmentEnd(name string) {
	i := slices.IndexFunc(w.attached, func(a evidence.Attachment) bool { return a.Name == name })
	a := &w.attached[i]
	if a.OwnFinalizer = false; !a.Ending || a.DriverFinalizer {
		return
	}
	for _, p := range w.pods {
		if name == "att-"+p.Name {
			a.Ending, a.Attached, a.DriverFinalizer, p.detached = false, true, true, false
			return
		}
	}
	w.attached = slices.Delete(w.attached, i, i+1)
}

// keepsAttachment reports whether Holdfast's finalizer keeps Kubernetes from attaching the pod's volume elsewhere.
func (w *Simulation) keepsAttachment(p *pod) bool {
	return slices.ContainsFunc(w.attached, func(a evidence.Attachment) bool { return a.Name == "att-"+p.Name && a.OwnFinalizer })
}

// detachedByKubernetes reports whether the volume of a pod that nobody guards is really taken from the host before its
// successor gets it.
func (w *Simulation) detachedByKubernetes(p *pod) bool {
	d := w.device(methodDetach)
	return p.unguarded && d != nil && d.Covers(p.Volumes[0].Driver) && !w.storage.enforcesNothing
}
