// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says in which order and at which pace the pods of a lost host are released
// (docs/adr/0027-releases-share-a-reading.md).

const (
	// MaxReleases is how many pods are released on one reading (invariant I9).
	MaxReleases = 10
	// turnWithin is how long the next pods wait at most for the volumes of those before them.
	turnWithin = 2 * time.Second
)

// releaseTurn divides the pods that may be released into those of this plan, and those of later ones.
type releaseTurn struct {
	now, later []evidence.Writer
	// heldUpBy is set if pods are due, and all have to wait for earlier ones.
	heldUpBy *objection
}

// deletable returns the writers that are not deleted yet, and whose release no check refuses.
func (f *Facts) deletable(writers []evidence.Writer) []evidence.Writer {
	return slices.DeleteFunc(slices.Clone(writers), func(w evidence.Writer) bool { return w.Removed || f.ofWriter(w).mustWait() })
}

// nextReleases chooses the pods of this plan among the deletable ones.
func (f *Facts) nextReleases(deletable []evidence.Writer) releaseTurn {
	due := inTurn(&f.seen, DeletePod, deletable)
	if no := beforeMoreReleases.ask(f); no != nil && len(due) > 0 {
		return releaseTurn{later: due, heldUpBy: no}
	}
	due, last := f.splitOffComebacks(due)
	n := min(len(due), MaxReleases)
	return releaseTurn{now: due[:n], later: slices.Concat(due[n:], last)}
}

// splitOffComebacks keeps the pods that would come back to a host that may still run until no other pod or detach needs the proof. No
// earlier ban or detach covers a new pod, so the proof ends with its arrival.
func (f *Facts) splitOffComebacks(due []evidence.Writer) (first, last []evidence.Writer) {
	for _, w := range due {
		if w.NamesHost && f.ProvenHostMayRun() {
			last = append(last, w)
		} else {
			first = append(first, w)
		}
	}
	if len(first) == 0 && f.seen.Journal.ProofRecorded { // the detaches are in this plan at the latest
		return last, nil
	}
	return first, last
}

// NextTurnDueIn returns for how long volumes can still hold up the next releases, once that many more pods have left than the
// journal knows of.
func NextTurnDueIn(j evidence.Journal, released int) time.Duration {
	turns := (j.Pods - len(j.UnreleasedPods) + released) / MaxReleases
	return time.Duration(turns)*turnWithin - j.StepFor
}

// DetachesLag returns how many volumes of released pods are still being detached, if the releases are ahead of the pace that a
// stuck volume may enforce.
func DetachesLag(seen *evidence.Snapshot) (volumes int) {
	j := seen.Journal
	if NextTurnDueIn(j, 0) <= 0 {
		return 0
	}
	for _, a := range seen.Attachments {
		if a.BeingDetached() && !seen.InUse(a) {
			volumes++
		}
	}
	return volumes
}

// beforeMoreReleases refuses to release further pods of a full host.
var beforeMoreReleases = checks[*Facts]{
	// The volumes of the pods that were released before are still being detached. A CSI attacher works through one queue, so
	// further detaches would come before the attaches that these pods wait for.
	//
	// What ends it: The volumes are detached, or 2 s have passed. See docs/concepts/fencing.md#a-node-with-many-pods.
	{name: CheckEarlierReleases, when: func(f *Facts) bool {
		return DetachesLag(&f.seen) > 0
	}, next: nextFencing},
}

// InFirstTurn reports whether fewer pods have left the host than one turn releases. The deletions then go one after the other, so
// that a sign of life can stop them halfway.
func (d *Decision) InFirstTurn() bool {
	j := d.Seen.Journal
	return j.Pods-len(j.UnreleasedPods) < MaxReleases
}

// OnlyReleases reports whether the first turn is over, and the plan at most goes on with the pods and the proof that the stored journal
// has. Such a plan changes no pod before it deletes it, so it needs no second reading.
func (d *Decision) OnlyReleases() bool {
	j := d.Seen.Journal
	isNew := func(a Action) bool {
		return a.Kind != Detach && (a.Kind != DeletePod || !slices.Contains(j.UnreleasedPods, a.Target))
	}
	return j.ProofRecorded && !d.InFirstTurn() && !slices.ContainsFunc(d.Plan.Actions, isNew)
}

// Overtaken reports whether the reading of a device has got too old since this decision, or the host has shown life. now is its
// snapshot with all that has arrived since without a request.
func (d *Decision) Overtaken(now evidence.Snapshot) bool {
	return d.readingExpired(now) || d.lifeShown(now)
}

func (d *Decision) readingExpired(now evidence.Snapshot) bool {
	return slices.ContainsFunc(d.Seen.Power, func(device evidence.Power) bool { return device.Fresh(d.Seen.At) && !device.Fresh(now.At) })
}

func (d *Decision) lifeShown(now evidence.Snapshot) bool {
	if twin := d.Found.Twin; d.Found.ReturnAttested {
		later, earlier := now.WithoutAnswersOf(twin), d.Seen.WithoutAnswersOf(twin)
		return later.LastLifeNotBefore() > earlier.LastLifeNotBefore()
	}
	return now.LastLifeNotBefore() > d.Seen.LastLifeNotBefore()
}

// RecheckRelease is the check between two releases of this decision (invariant I6). now is as for [Decision.Overtaken].
func (d *Decision) RecheckRelease(now evidence.Snapshot) Change {
	switch {
	case now.At.Sub(d.Seen.Node.At) > evidence.FreshFor || d.readingExpired(now):
		return ReadingExpired
	case !now.SameBoot():
		return BootChanged
	case d.Found.Proof.Kind.RefutedByLife() && d.lifeShown(now):
		return LifeShown
	default:
		return Unchanged
	}
}
