// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// Patience is how long one round waits for all its writes to pods and attachments together. Slower ones go on beside the
	// next rounds, so that one object's webhook does not delay the others.
	Patience = time.Second
	// MinPatience is what each further write gets after that, which is enough if nothing is wrong with it.
	MinPatience = 50 * time.Millisecond
	// A failed write is tried again after a quarter of the time for which it has failed, within these limits.
	minRetry, maxRetry = 2 * time.Second, 10 * time.Second
	// unansweredAfter is how long a first try may take before a person is told. A webhook's default timeout is shorter, and the
	// API server's answer then names the webhook.
	unansweredAfter = 20 * time.Second
)

// Failure is a write that the plan wants, and that goes wrong.
type Failure struct {
	evidence.Write
	// Object names what is written.
	Object string
}

// Key identifies the action's write.
func (a Action) Key() evidence.WriteKey {
	return evidence.WriteKey{Action: a.Kind.String(), Target: a.Target}
}

// Rests reports whether a write is not to be sent now, because it is under way or has just failed.
func Rests(seen *evidence.Snapshot, key evidence.WriteKey) bool {
	w, known := seen.WriteOf(key)
	passing := seen.PassingConflict(w)
	return known && (w.Underway || !passing && w.Ago < min(max(minRetry, w.For/4), maxRetry))
}

// KeepAttachments is the first write of an Off command that detaches: Holdfast's finalizer on the attachments.
var KeepAttachments = evidence.WriteKey{Action: "KeepAttachments"}

// WriteJournal stores the incident's status. Every plan of an open incident wants it.
var WriteJournal = evidence.WriteKey{Action: "WriteJournal"}

// isDue notes that the plan wants an action, and reports whether it is to be tried now.
func (p *planner) isDue(action Action) bool {
	p.wants(action.Key())
	return !Rests(&p.seen, action.Key())
}

// wantsDetach notes that the plan wants the writes of a method that detaches. Its attempts say when they are tried again.
func (p *planner) wantsDetach() {
	p.wants(KeepAttachments)
	p.wants(Action{Kind: Taint}.Key())
	for _, a := range p.seen.Attachments {
		p.wants(Action{Kind: Detach, Target: a.Name}.Key())
	}
}

// wants lists a write as failing if it is.
func (p *planner) wants(key evidence.WriteKey) {
	w, known := p.seen.WriteOf(key)
	if !known || !p.seen.Node.Read && !p.seen.Lease.Read { // no policy is at fault if reads fail too
		return
	}
	if w.Message == "" && w.For >= unansweredAfter {
		w.Message = "the API server does not answer; a webhook may hang"
	}
	listed := slices.ContainsFunc(p.out.Failing, func(f Failure) bool { return f.WriteKey == w.WriteKey })
	if !listed && w.Message != "" && !p.seen.PassingConflict(w) {
		p.out.Failing = append(p.out.Failing, Failure{Write: w, Object: p.objectOf(key)})
	}
	p.awaitsAnswer = p.awaitsAnswer || w.Underway && w.Message == ""
}

// nextOf returns the writer whose turn it is for an irreversible action.
func (p *planner) nextOf(kind Kind, writers []evidence.Writer) (next evidence.Writer, found bool) {
	if due := p.inTurn(kind, writers); len(due) > 0 {
		return due[0], true
	}
	return evidence.Writer{}, false
}

// inTurn returns the writers for which an irreversible action is due: first those that have not been tried, by priority, and
// then the others, by how long they have waited.
func (p *planner) inTurn(kind Kind, writers []evidence.Writer) []evidence.Writer {
	waited := func(w evidence.Writer) time.Duration {
		if write, tried := p.seen.WriteOf(Action{Kind: kind, Target: w.UID}.Key()); tried {
			return write.Ago
		}
		return math.MaxInt64
	}
	due := slices.DeleteFunc(slices.Clone(writers), func(w evidence.Writer) bool {
		return w.UID == "" || !p.isDue(Action{Kind: kind, Target: w.UID}) // a volume without a pod leaves with its attachment
	})
	slices.SortStableFunc(due, func(a, b evidence.Writer) int {
		return cmp.Or(cmp.Compare(waited(b), waited(a)), cmp.Compare(b.Priority, a.Priority))
	})
	return due
}

// deferResting names what each action needs, and leaves out those that rest, with all that need them.
func (p *planner) deferResting() {
	all := p.out.Actions
	for i := range all {
		all[i].Needs = p.needs(all[i])
	}
	if len(p.seen.Writes) == 0 {
		return
	}
	if p.seen.Journal.Open() {
		p.wants(WriteJournal)
	}
	p.out.Actions = nil
	Run(all, func(action Action) bool {
		due := p.isDue(action)
		if due {
			p.add(action)
		}
		return due
	})
	slices.SortFunc(p.out.Failing, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Action, b.Action))
	})
	if p.awaitsAnswer {
		p.out.Next = min(p.out.Next, nextFencing)
	} else if len(p.out.Failing) > 0 {
		p.out.Next = min(p.out.Next, minRetry)
	}
}

func (p *planner) objectOf(key evidence.WriteKey) string {
	for _, w := range p.seen.Writers {
		if w.UID == key.Target {
			return "pod " + w.Namespace + "/" + w.Name
		}
	}
	switch {
	case isOneOf(key, OpenIncident):
		return "a new HostIncident"
	case isOneOf(key, Detach, LetAttachmentEnd, HoldAttachment, FreeAttachment):
		return "VolumeAttachment " + key.Target
	case isOneOf(key, SwitchOff):
		return "Node " + p.seen.Host.Node + " or its pods"
	case key == WriteJournal:
		return "the HostIncident"
	case key == KeepAttachments:
		return "a VolumeAttachment of the node"
	default:
		return "Node " + p.seen.Host.Node
	}
}

// RemedyForWrites says what to do about a write that keeps failing.
const RemedyForWrites = "Repair that webhook, or exempt the ServiceAccount holdfast-manager from it or from that policy"

// blockOnFailures asks for help with the writes that keep failing. Another reason keeps its name, and the message gets both.
func (p *planner) blockOnFailures() {
	i := slices.IndexFunc(p.out.Failing, func(f Failure) bool { return f.For >= evidence.FailingAfter })
	if i < 0 {
		return
	}
	f := p.out.Failing[i]
	words := fmt.Sprintf("the API server does not let Holdfast write %s (%s): %s. %s. Holdfast keeps trying",
		f.Object, f.Action, strings.TrimSuffix(f.Message, "."), RemedyForWrites)
	if len(p.out.Failing) > 1 {
		words += ", and status.failedActions lists all steps that fail"
	}
	if p.out.Blocked == "" || !p.seen.Journal.Open() { // without an incident, the devices were not even asked
		p.block(BlockWriteRefused, words)
	} else {
		p.out.Blocked += ". Also, " + words
	}
}

// waitsForWrite reports whether a failing write is what keeps the incident at its step. One to a pod that is only held does not.
func (p *planner) waitsForWrite() bool {
	return slices.ContainsFunc(p.out.Failing, func(f Failure) bool {
		return !isOneOf(f.WriteKey, ArmHold, HoldAttachment, KeepServing, StopServing, AllowEviction, RefuseEviction, EvictPod)
	})
}

// isOneOf reports whether a write is that of an action of one of these kinds.
func isOneOf(key evidence.WriteKey, kinds ...Kind) bool {
	return slices.ContainsFunc(kinds, func(k Kind) bool { return k.String() == key.Action })
}

// mayBeDetached reports whether an attachment is deleted, or no try to delete it has failed.
func (p *planner) mayBeDetached(a evidence.Attachment) bool {
	write, _ := p.seen.WriteOf(Action{Kind: Detach, Target: a.Name}.Key())
	return a.Ending || write.Message == ""
}
