// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the acts that release a writer: after them, another node can get its volumes.

// DeletePod allows a pod to be deleted by force: after a proof, or when its boot is over and the next cannot have started it.
func (c Case) DeletePod(uid string) (Deletion, error) {
	pod, listed := c.pod(uid)
	cannotRunAgain := all(
		need(c.Journal.ProofRecorded, "no proof is recorded"),
		c.bootIsOver(),
		need(c.Node.FencedTaint, "the next boot is not kept from starting pods"),
		need(!c.NextBootMayRun(pod), "the next boot may have started the pod"),
	)
	return grant(Deletion{uid}, all(listed, oneOf(c.mayLeave(pod), cannotRunAgain)))
}

// mayLeave requires that the writer's own app wants it moved, and a fresh proof that this app accepts.
func (c Case) mayLeave(writer evidence.Writer) error {
	app := c.Settings.of(writer.App)
	wanted := app.Moves || (app.MovesIfGone && c.machineSaidGone())
	d := app.demand()
	d.fresh = true
	d.writer = &writer
	return all(need(wanted, "the app does not allow its pods to be moved"), c.proven(d))
}

func (c Case) machineSaidGone() bool {
	return c.Journal.MachineGone() || c.Machine.Gone.By != "" || c.deviceReadsGone()
}

func (c Case) deviceReadsGone() bool {
	return slices.ContainsFunc(c.Power, func(device evidence.Power) bool { return device.State == evidence.PowerGone })
}

// Detach allows a VolumeAttachment to be deleted after a proof, if every writer of its volume may leave. Deleting attachments in
// order to get a proof is a [Case.Cut].
func (c Case) Detach(name string) (Detachment, error) {
	attachment, listed := c.attachment(name)
	missing := all(listed, need(c.Journal.ProofRecorded, "the proof is not recorded yet"), c.proven(c.Settings.Least.demand()))
	for _, writer := range c.Unreleased() {
		if writer.Uses(attachment) {
			missing = all(missing, c.mayLeave(writer))
		}
	}
	return grant(Detachment{name}, missing)
}

// TaintOutOfService allows the taint at which Kubernetes deletes all pods of the Node and detaches all its volumes. The admission
// policies spare only what has a label of Holdfast.
func (c Case) TaintOutOfService() (OutOfService, error) {
	accepted := c.Settings.Least.demand()
	accepted.fresh = true
	beyondStorage := demand{strength: evidence.StrengthAttested, silence: accepted.silence}
	missing := all(
		c.proven(accepted),
		oneOf(need(c.DetachCoversHost(), "the storage has not cut off every volume of the node"), c.proven(beyondStorage)),
	)
	for _, writer := range c.Unreleased() {
		if !writer.Labelled && c.isPodOrMount(writer) {
			missing = all(missing, c.mayLeave(writer))
		}
	}
	return grant(OutOfService{c.Host.Node}, missing)
}

// isPodOrMount is false for a volume that is only still attached.
func (c Case) isPodOrMount(writer evidence.Writer) bool {
	return writer.IsPod() || slices.ContainsFunc(c.Attachments, func(a evidence.Attachment) bool {
		return writer.Uses(a) && c.MountIsWriter(a)
	})
}

// Evict allows a pod to become terminating, by Holdfast or by others. Kubernetes takes a terminating pod without a running
// container for ended, and detaches its volumes. Only a kubelet that works makes that true.
func (c Case) Evict(uid string) (Eviction, error) {
	pod, listed := c.pod(uid)
	keepsVolumes := all(need(pod.Held, "the pod is not held"), need(pod.Running, "the pod's last status shows no running container"))
	endsInOrder := all(c.kubeletWorks(), oneOf(c.kubeletIsOwn(), c.bootIsOver()))
	return grant(Eviction{uid}, all(listed, oneOf(keepsVolumes, endsInOrder)))
}

// EndPodHold allows the hold to be removed from a pod that is not released: when the node's trouble is over, or the pod has ended.
func (c Case) EndPodHold(uid string) (PodHoldEnd, error) {
	pod, listed := c.pod(uid)
	return grant(PodHoldEnd{uid}, all(listed, oneOf(c.troubleIsOver(), c.hasEnded(pod))))
}

// hasEnded requires the report of the pod's own kubelet, and a hold on each volume that the pod has left mounted.
func (c Case) hasEnded(pod evidence.Writer) error {
	ownKubelet := !c.OtherMachine() || c.Journal.ProofRecorded
	missing := all(
		need(!c.MayWrite(&pod), "the pod may still write"),
		oneOf(need(ownKubelet, "another machine's kubelet has reported the pod's end"), c.machineReplaced()),
	)
	healthyNode := !c.Journal.Open() && c.Node.Ready == evidence.ReadyTrue
	for _, a := range c.Attachments {
		if pod.Uses(a) && c.MountIsWriter(a) && !healthyNode {
			held := need(a.Held && a.Exclusive, "a volume of the pod is still mounted, and not held")
			missing = all(missing, oneOf(held, c.mayLeave(a.AsWriter())))
		}
	}
	return missing
}

// EndVolumeHold allows the hold to be removed from a VolumeAttachment: when its mount is no writer, or may leave like a pod.
func (c Case) EndVolumeHold(name string) (VolumeHoldEnd, error) {
	attachment, listed := c.attachment(name)
	return grant(VolumeHoldEnd{name}, all(listed, oneOf(
		need(!c.MountIsWriter(attachment), "the volume may still be mounted"),
		c.mayLeave(attachment.AsWriter()),
		c.bootIsOver(),
	)))
}

// EndFinalizer allows Holdfast's finalizer to be removed from a VolumeAttachment. After a command to detach, the finalizer keeps
// Kubernetes from attaching the volume to the node again, where its old writer may still run.
func (c Case) EndFinalizer(name string) (FinalizerEnd, error) {
	attachment, listed := c.attachment(name)
	_, commanded := c.Journal.LastDetach()
	hasWriter := c.InUse(attachment) || attachment.Held
	return grant(FinalizerEnd{name}, all(listed, oneOf(
		need(!commanded || !hasWriter, "the detached volume still has a writer on the node"),
		c.troubleIsOver(),
	)))
}

func (c Case) pod(uid string) (evidence.Writer, error) {
	var found evidence.Writer
	for _, writer := range c.Writers {
		if writer.UID == uid {
			found = writer
		}
	}
	return found, need(c.Listed && found.IsPod(), "the pod is not listed on the node")
}

func (c Case) attachment(name string) (evidence.Attachment, error) {
	found, known := c.AttachmentNamed(name)
	return found, need(c.Listed && known, "the attachment is not listed on the node")
}
