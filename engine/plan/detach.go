// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// whyNotDetach says why the volumes may not be detached, or the host banned, as a fence. It is empty if they may. Every app on the host has to
// accept that proof, because no stronger one is sought while it stands.
func (f methodFacts) whyNotDetach() string {
	if f.found.ProofRefuted {
		return f.device.Method + " cannot end a boot that was declared lost"
	}
	for _, w := range f.seen.Unreleased() {
		if least := f.policy.Of(w.App).MinimumProof; least > evidence.ProofDetached.Strength() {
			return fmt.Sprintf("%s proves Detached, and minimumProof of app %s or of the FencingProfile is %s", f.device.Method, w.App, least)
		}
	}
	if writers := evidence.PodsIfAny(f.seen.Unreleased()); len(writers) > 0 && !evidence.AnyFitsElsewhere(writers) {
		if i := slices.IndexFunc(writers, func(w evidence.Writer) bool { return w.FitsElsewhere == evidence.No }); i >= 0 {
			return f.device.Method + " would not help, because no other node can run " + writers[i].Describe()
		}
		return f.device.Method + " may not help, because it is not known whether another node can run " + writers[0].Describe()
	}
	if f.device.State == evidence.PowerUnread {
		return f.device.Method + " would prove nothing: " + f.device.UnreadReason
	}
	if f.device.Blocklists && f.found.Class != verdict.Silent { // a ban takes all its Ceph volumes until somebody reboots it
		return f.device.Method + " bans only a node that does not answer"
	}
	return ""
}

// keepUncutPods keeps Holdfast's taint from evicting the unguarded pods whose replacements would start beside them. Kubernetes then
// evicts them at its own time. It reports whether the taint may follow: a pod that cannot be changed does not stop the fence.
func (p *planner) keepUncutPods() (done bool) {
	done = true
	for _, pod := range p.seen.UncutPods {
		keep := Action{Kind: KeepUncutPod, Target: pod, Because: "its replacement would start while it may still write"}
		write, _ := p.seen.WriteOf(keep.Key())
		done = done && write.Message != "" && !p.seen.PassingConflict(write)
		p.add(keep)
	}
	return done
}

// provenHostMayRun reports whether the best proof only keeps the volumes from a host that may still run.
func (f *facts) provenHostMayRun() bool {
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
		needed := commanded && !p.out.closesIncident() && stillProves
		if a.OwnFinalizer && p.seen.Listed && !needed {
			steps = append(steps, Action{Kind: LetAttachmentEnd, Target: a.Name, Because: "no proof needs the attachment any more"})
		}
	}
	p.out.Actions = append(steps, p.out.Actions...)
}

// detachIsMoot reports whether the boot has ended and no attacher is at work. A command to detach can then have no effect any
// more, even if somebody has removed what would have shown its effect.
func detachIsMoot(seen *evidence.Snapshot) bool {
	return !seen.SameBoot() && seen.Listed && !slices.ContainsFunc(seen.Attachments, evidence.Attachment.BeingDetached)
}
