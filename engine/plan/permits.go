// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file puts a decision before the permit, and tells people what to do if the permit refuses it.

// Case returns what the permit gets of a decision: the evidence and the settings, and nothing of the verdict or the plan.
func (d *Decision) Case() permit.Case {
	p := d.Policy
	settings := permit.Settings{
		Apps:  make(map[string]permit.App, len(p.Apps)),
		Least: allowedBy(p.Settings),
		Fence: permit.Fence{
			IfSilent:        p.Moves(),
			ConfirmAfter:    p.ConfirmAfter,
			IfNotServing:    p.OnNotServing == verdict.Act || p.OnIsolation == verdict.Act,
			IfStuck:         p.FenceIfStuck,
			WithoutApproval: !p.ManualApproval,
			BudgetLeft:      d.Budget.Used < d.Budget.Max,
		},
		TrustedProviders:   p.TrustedProviders,
		MinNodeAge:         p.MinNodeAge,
		LeaseDuration:      p.StaleAfter,
		AgentLeaseIsEnough: !p.AwaitLease,
	}
	least := &settings.Least
	for name, own := range p.Apps {
		app := allowedBy(own)
		settings.Apps[name] = app
		least.Moves = least.Moves || app.Moves
		least.MovesIfGone = least.MovesIfGone || app.MovesIfGone
		least.MinimumProof = min(least.MinimumProof, app.MinimumProof)
		least.ConfirmAfter = min(least.ConfirmAfter, app.ConfirmAfter)
	}
	return permit.Case{Snapshot: &d.Seen, Settings: settings}
}

func allowedBy(s verdict.Settings) permit.App {
	return permit.App{
		Moves:        s.Moves(),
		MovesIfGone:  !s.Paused && s.OnLoss == verdict.Act,
		MinimumProof: max(s.MinimumProof, evidence.StrengthDetached),
		ConfirmAfter: s.ConfirmAfter,
	}
}

// AskPermit returns the permit's refusal of an action. It is nil if the action is allowed, or needs no permit.
func (d *Decision) AskPermit(action Action) (refusal error) {
	if !action.NeedsPermit() {
		return nil
	}
	switch c, target := d.Case(), action.Target; action.Kind {
	case RecordProof:
		_, refusal = c.RecordProof(d.Found.Proof.Kind)
	case DeletePod:
		_, refusal = c.DeletePod(target)
	case Detach:
		_, refusal = c.Detach(target)
	case TaintOutOfService:
		_, refusal = c.TaintOutOfService()
	case DisarmHold:
		_, refusal = c.EndPodHold(target)
	case FreeAttachment:
		_, refusal = c.EndVolumeHold(target)
	case LetAttachmentEnd:
		_, refusal = c.EndFinalizer(target)
	case Untaint:
		_, refusal = c.Untaint()
	case RequestBan:
		_, refusal = c.Ban()
	case LiftBan:
		_, refusal = c.LiftBan(target)
	case SwitchOff, Reboot:
		_, refusal = c.Cut(target)
	case SwitchOn:
		_, refusal = c.PowerOn(target)
	case CleanUp:
		_, refusal = c.CleanUp(target)
	default:
		_, refusal = c.EndIncident()
	}
	return refusal
}

// NeedsPermit reports whether the action is one of the acts that package permit decides about.
func (a Action) NeedsPermit() bool {
	_, listed := waysWithoutPermit[a.Kind]
	return listed && (a.Kind != Advance || a.Step() == evidence.StepRetired)
}

const (
	releaseByHand = "switch the node off by hand, and then release each held pod with kubectl guard override"
	volumeByHand  = "switch the node off by hand, and then override the protection of that VolumeAttachment"
	powerByHand   = "switch the node on by hand"
	untaintByHand = "reboot the node, and then remove Holdfast's taints by hand"
	liftByHand    = "reboot the node, and then lift the ban by hand"
)

// waysWithoutPermit has the kinds that need a permit, each with what a person can do in its place.
var waysWithoutPermit = map[Kind]string{ //nolint:exhaustive // the other kinds need none
	SwitchOff:         releaseByHand,
	Reboot:            releaseByHand,
	RequestBan:        releaseByHand,
	RecordProof:       releaseByHand,
	TaintOutOfService: releaseByHand,
	DeletePod:         releaseByHand,
	DisarmHold:        releaseByHand,
	Close:             releaseByHand,
	Advance:           releaseByHand,
	Detach:            volumeByHand,
	FreeAttachment:    volumeByHand,
	LetAttachmentEnd:  volumeByHand,
	SwitchOn:          powerByHand,
	CleanUp:           powerByHand,
	Untaint:           untaintByHand,
	LiftBan:           liftByHand,
}

// helpWithPermit blocks an incident whose plan the permit has refused for a while. It is zero if there is no such refusal.
func helpWithPermit(failing []Failure) block {
	i := slices.IndexFunc(failing, func(f Failure) bool { return f.RefusedByPermit() && f.For >= evidence.FailingAfter })
	if i < 0 {
		return block{}
	}
	f, way := failing[i], releaseByHand
	for kind, words := range waysWithoutPermit {
		if isOneOf(f.WriteKey, kind) {
			way = words
		}
	}
	return block{BlockPermitRefused, fmt.Sprintf("the plan has the step %s for %s, but the permit refuses it, because %s. "+
		"Holdfast keeps trying. This is a defect of Holdfast: please report it. To go on without the permit, %s. "+
		"The steps are in docs/runbooks/blocked.md#permitrefused", f.Action, f.Object, strings.TrimPrefix(f.Message, evidence.PermitRefuses), way)}
}
