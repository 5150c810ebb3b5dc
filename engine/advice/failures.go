// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// This file has the advice for writes that fail, and for actions that the permit refuses.

// Failure is a failing write of a plan, with its words.
type Failure struct {
	plan.Failure
	// Object names what is written.
	Object string
}

// Failures returns those of a decision, by their objects.
func Failures(d *plan.Decision) (all []Failure) {
	for _, f := range d.Plan.Failing {
		f.Message = cmp.Or(f.Message, "the API server does not answer; a webhook may hang")
		all = append(all, Failure{f, objectOf(&d.Seen, f.WriteKey)})
	}
	slices.SortFunc(all, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Action, b.Action))
	})
	return all
}

func objectOf(seen *evidence.Snapshot, key evidence.WriteKey) string {
	for _, w := range seen.Writers {
		if w.UID == key.Target {
			return "pod " + w.Namespace + "/" + w.Name
		}
	}
	switch {
	case isOneOf(key, plan.OpenIncident):
		return "a new HostIncident"
	case isOneOf(key, plan.Detach, plan.LetAttachmentEnd, plan.HoldAttachment, plan.FreeAttachment):
		return "VolumeAttachment " + key.Target
	case isOneOf(key, plan.KeepStoragePod, plan.KeepUncutPod, plan.KeepBoundPod, plan.FreeBoundPod):
		return "pod " + key.Target
	case isOneOf(key, plan.SwitchOff):
		return "Node " + seen.Host.Node + " or its pods"
	case key == plan.WriteJournal:
		return "the HostIncident"
	case key == plan.KeepAttachments:
		return "a VolumeAttachment of the node"
	case key == plan.CreateBans:
		return "a NetworkFence"
	default:
		return "Node " + seen.Host.Node
	}
}

// isOneOf reports whether a write is that of an action of one of these kinds.
func isOneOf(key evidence.WriteKey, kinds ...plan.Kind) bool {
	return slices.ContainsFunc(kinds, func(k plan.Kind) bool { return k.String() == key.Action })
}

// RemedyForWrites says what to do about a write that keeps failing.
const RemedyForWrites = "Repair that webhook, or exempt the ServiceAccount holdfast-manager from it or from that policy"

// describeFailures names a write that keeps failing. It is empty if none has failed for long enough.
func describeFailures(failing []Failure) string {
	i := slices.IndexFunc(failing, func(f Failure) bool { return f.Refusal == "" && f.Lasts() })
	if i < 0 {
		return ""
	}
	f := failing[i]
	words := fmt.Sprintf("the API server does not let Holdfast write %s (%s): %s", f.Object, f.Action, strings.TrimSuffix(f.Message, "."))
	return words + reasonIf(len(failing) > 1, ". All writes that fail are in status.failedActions")
}

// helpWithPermit blocks an incident whose plan the permit has refused for a while. It is zero if there is no such refusal.
func helpWithPermit(failing []Failure) block {
	i := slices.IndexFunc(failing, func(f Failure) bool { return f.Refusal != "" && f.Lasts() })
	if i < 0 {
		return block{}
	}
	f := failing[i]
	situation := fmt.Sprintf("the permit refuses the step %s for %s, because %s", f.Action, f.Object, string(f.Refusal))
	return blocked(BlockPermitRefused, situation,
		do(DoCheck, "First check whether the node serves, and leave it alone if it does. This is a defect of Holdfast, so please report it."),
		do(DoByHand, "If the plan is right and you cannot wait, have an administrator "+byHand(f.WriteKey)+". The commands are in docs/runbooks/blocked.md#permitrefused."))
}

// byHand says what a person can do if the permit refuses an action wrongly.
func byHand(key evidence.WriteKey) string {
	switch {
	case isOneOf(key, plan.Detach, plan.FreeAttachment, plan.LetAttachmentEnd):
		return "switch the node off by hand, and then override the protection of that VolumeAttachment"
	case isOneOf(key, plan.SwitchOn, plan.CleanUp):
		return "switch the node on by hand"
	case isOneOf(key, plan.Untaint):
		return "reboot the node, and then remove Holdfast's taints by hand"
	case isOneOf(key, plan.LiftBan):
		return "reboot the node, and then lift the ban by hand"
	default:
		return "switch the node off by hand, and then release each held pod with kubectl guard override"
	}
}
