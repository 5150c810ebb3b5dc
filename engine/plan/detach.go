// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// defectOfDetach says why the volumes may not be detached, or the host banned, as a fence. Every app on the host has to accept that
// proof, because no stronger one is sought while it stands.
func (f MethodFacts) defectOfDetach() Defect {
	writers := evidence.PodsIfAny(f.seen.Unreleased())
	switch {
	case f.found.ProofRefuted:
		return CannotEndBoot
	case slices.ContainsFunc(f.seen.Unreleased(), f.RefusesDetach):
		return DetachTooWeak
	case len(writers) > 0 && !evidence.AnyFitsElsewhere(writers):
		return NothingWouldMove
	case f.Device.State == evidence.PowerUnread:
		return WouldProveNothing
	case f.Device.Blocklists && f.found.Class != verdict.Silent: // a ban takes all its Ceph volumes until somebody reboots it
		return BansOnlySilent
	default:
		return Usable
	}
}

// RefusesDetach reports whether the writer's app wants a stronger proof than a detach.
func (f *Facts) RefusesDetach(w evidence.Writer) bool {
	return f.policy.Of(w.App).MinimumProof > evidence.ProofDetached.Strength()
}

// ProvenHostMayRun reports whether the best proof only keeps the volumes from a host that may still run.
func (f *Facts) ProvenHostMayRun() bool {
	if f.found.Proof.Fresh {
		return f.found.Proof.Kind.HostMayRun()
	}
	return f.seen.Journal.Detached()
}

// letAttachmentsEnd removes Holdfast's finalizer from the attachments that no proof needs any more. While it is there,
// Kubernetes can attach the volume neither to this host again nor to another. The actions come first, because an
// irreversible one must be the last of a plan.
func (p *planner) letAttachmentsEnd() {
	_, commanded := p.seen.Journal.LastDetach()
	var steps []Action
	for _, a := range p.seen.Attachments {
		stillProves := !p.seen.Journal.ProofRecorded || p.seen.InUse(a) || a.Held
		needed := commanded && !p.out.ClosesIncident() && stillProves
		if a.OwnFinalizer && p.seen.Listed && !needed {
			steps = append(steps, Action{Kind: LetAttachmentEnd, Target: a.Name})
		}
	}
	p.out.Actions = append(steps, p.out.Actions...)
}

// detachIsMoot reports whether the boot has ended and no attacher is at work. A command to detach can then have no effect any
// more, even if somebody has removed what would have shown its effect.
func detachIsMoot(seen *evidence.Snapshot) bool {
	return !seen.SameBoot() && seen.Listed && !slices.ContainsFunc(seen.Attachments, evidence.Attachment.BeingDetached)
}
