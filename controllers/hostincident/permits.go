// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// runWithPermit asks the permit about an action, and hands what it grants to the function in exits.go that carries the action out.
// The irreversible steps of a plan do not come here. They ask after the state has been read again.
func (r *round) runWithPermit(ctx context.Context, action plan.Action) error {
	unless := func(refusal error, exit func() error) error {
		if err := r.heed(ctx, action, refusal); err != nil {
			return err
		}
		return exit()
	}
	switch c := r.state.Case(); action.Kind {
	case plan.RecordProof:
		grant, refusal := c.RecordProof(r.state.Found.Proof.Kind)
		return unless(refusal, func() error { return r.recordProof(grant) })
	case plan.CloseAttempt:
		grant, refusal := c.Settle(action.Target)
		return unless(refusal, func() error { return r.enter(grant, action) })
	case plan.Distrust:
		grant, refusal := c.Distrust(action.Target)
		return unless(refusal, func() error { return r.enter(grant, action) })
	case plan.Detach:
		grant, refusal := c.Detach(action.Target)
		return unless(refusal, func() error { return r.deleteAttachment(ctx, grant) })
	case plan.DisarmHold:
		grant, refusal := c.EndPodHold(action.Target)
		return unless(refusal, func() error { return r.endPodHold(ctx, grant) })
	case plan.FreeAttachment:
		grant, refusal := c.EndVolumeHold(action.Target)
		return unless(refusal, func() error { return r.endVolumeHold(ctx, grant) })
	case plan.LetAttachmentEnd:
		grant, refusal := c.EndFinalizer(action.Target)
		return unless(refusal, func() error { return r.letAttachmentEnd(ctx, grant) })
	case plan.Untaint:
		grant, refusal := c.Untaint()
		return unless(refusal, func() error { return r.untaint(ctx, grant) })
	case plan.RequestBan:
		grant, refusal := c.Ban()
		return unless(refusal, func() error { return r.requestBan(ctx, grant, action) })
	case plan.LiftBan:
		grant, refusal := c.LiftBan(action.Target)
		return unless(refusal, func() error { return r.liftBan(ctx, grant, action) })
	case plan.CleanUp:
		grant, refusal := c.CleanUp(action.Target)
		return unless(refusal, func() error { return r.cleanUp(ctx, grant, action.Target) })
	case plan.Taint:
		grant, refusal := c.Taint()
		return unless(refusal, func() error { return r.taintFenced(ctx, grant) })
	case plan.AllowEviction:
		grant, refusal := c.Evict(action.Target)
		return unless(refusal, func() error { return r.allowEviction(ctx, grant, r.why(action)) })
	case plan.EndLease, plan.MarkNotReady:
		grant, refusal := c.DeclareDown()
		return unless(refusal, func() error { return r.declareDown(ctx, grant, action) })
	case plan.Close, plan.Advance:
		grant, refusal := c.EndIncident()
		return unless(refusal, func() error { return r.endIncident(ctx, grant, action) })
	default:
		return r.heed(ctx, action, permit.ErrUnknownAction)
	}
}

// heed notes the permit's answer about an action, and returns its refusal. A refusal counts as a failed write: what needs the action
// waits, the action is tried again, and the incident becomes blocked.
func (r *round) heed(ctx context.Context, action plan.Action, refusal error) error {
	news := r.state.Memory.Writes.NotePermit(action.Key(), refusal, r.reconciler.Hosts.Clock.Instant())
	if refusal != nil && r.reconciler.OnFailedWrite != nil {
		r.reconciler.OnFailedWrite(action.Kind.String())
	}
	if news {
		target := r.targetName(action)
		logf.FromContext(ctx).Error(refusal, "The permit refuses an action of the plan", "action", action.Kind.String(), "target", target)
		r.event("Warning", v1alpha1.ReasonPermitRefused, "node %s: %s %s is planned, but %v", r.state.Seen.Host.Node, action.Kind, target, refusal)
	}
	return refusal
}
