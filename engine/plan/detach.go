// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// whyNotDetach says why the volumes may not be detached as a fence. It is empty if they may. Every app on the host has to
// accept that proof, because no stronger one is sought while it stands.
func (m *planner) whyNotDetach(p evidence.Power) string {
	if m.found.ProofRefuted {
		return p.Method + " cannot end a boot that was declared lost"
	}
	for _, w := range m.seen.Unreleased() {
		if least := m.policy.Of(w.App).MinimumProof; least > evidence.StrengthDetached {
			return fmt.Sprintf("%s proves Detached, and minimumProof of app %s or of the FencingProfile is %s", p.Method, w.App, least)
		}
	}
	if writers := m.seen.Unreleased(); len(writers) > 0 && !slices.ContainsFunc(writers, func(w evidence.Writer) bool { return w.NoOtherHost == "" }) {
		return p.Method + " would not help, because no other host can run " + writers[0].Name
	}
	if p.State == evidence.PowerUnread {
		return p.Method + " would prove nothing: " + p.UnreadReason
	}
	return ""
}

// provenByDetach reports whether the best proof is that the volumes are detached.
func (m *planner) provenByDetach() bool {
	if m.found.Proof.Fresh {
		return m.found.Proof.Strength == evidence.StrengthDetached
	}
	return m.seen.Journal.Detached
}

// letAttachmentsEnd removes Holdfast's finalizer from the attachments that no proof needs any more. While it is there,
// Kubernetes can attach the volume neither to this host again nor to another. The actions come first, because an
// irreversible one must be the last of a plan.
func (m *planner) letAttachmentsEnd() {
	_, commanded := m.seen.Journal.LastDetach()
	var steps []Action
	for _, a := range m.seen.Attachments {
		needed := commanded && !m.closesIncident() && (!m.seen.Journal.ProofRecorded || m.seen.InUse(a))
		if a.OwnFinalizer && m.seen.Listed && !needed {
			steps = append(steps, Action{Kind: LetAttachmentEnd, Target: a.Name, Because: "no proof needs the attachment any more"})
		}
	}
	m.out.Actions = append(steps, m.out.Actions...)
}

// detachIsMoot reports whether the boot has ended and no attacher is at work. A command to detach can then have no effect any
// more, even if somebody has removed what would have shown its effect.
func (m *planner) detachIsMoot() bool {
	return !m.seen.SameBoot() && m.seen.Listed && !slices.ContainsFunc(m.seen.Attachments, evidence.Attachment.BeingDetached)
}
