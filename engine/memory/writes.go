// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// forgetWriteAfter is how long a failed write is remembered if it is not tried again, because no plan wants it any more.
const forgetWriteAfter = time.Minute

// Writes has the writes for one host that are under way or have failed.
type Writes struct {
	mu  sync.Mutex
	all map[evidence.WriteKey]*write
	// slowUntil is in the future after a slow write. slowIncident names the last incident that has met a slow API server.
	slowUntil    evidence.Instant
	slowIncident string
}

type write struct {
	Failure
	underway               bool
	firstTry, began, ended evidence.Instant
}

// Failure is how a write has ended. The zero value is a success.
type Failure struct {
	Message string
	// Conflict is true if the object had only changed since it was read.
	Conflict bool
	Refusal  evidence.PermitRefusal
}

// Begin notes that a write is sent. It returns how long the last try took if that has failed.
func (w *Writes) Begin(key evidence.WriteKey, now evidence.Instant) (lastTook time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, known := w.all[key]
	one := entry(&w.all, key)
	if !known {
		one.firstTry = now
	}
	lastTook = one.ended.Sub(one.began)
	one.underway, one.began = true, now
	return lastTook
}

// End notes the answer to a write. It reports whether that is a failure other than the last one.
func (w *Writes) End(key evidence.WriteKey, failure Failure, now evidence.Instant) (news bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	one := w.all[key]
	if admitted := failure.Message == "" || failure.Conflict; one != nil && admitted && now.Sub(one.began) >= evidence.SlowWrite {
		w.slowUntil = now + evidence.Instant(evidence.SlowFor)
	}
	if one == nil || failure.Message == "" {
		delete(w.all, key)
		return false
	}
	news = one.Failure != failure
	one.Failure, one.underway, one.ended = failure, false, now
	return news
}

// NotePermit notes the permit's answer about an action. A refusal counts as a failed write, and a later grant takes that back. It
// reports whether there is a refusal other than the last one.
func (w *Writes) NotePermit(key evidence.WriteKey, refusal error, now evidence.Instant) (news bool) {
	if refusal != nil {
		w.Begin(key, now)
		missing, _ := errors.AsType[evidence.PermitRefusal](refusal)
		return w.End(key, Failure{Message: refusal.Error(), Refusal: missing}, now)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if one := w.all[key]; one != nil && one.Refusal != "" {
		delete(w.all, key)
	}
	return false
}

// Deleting returns the deletions of pods that are under way.
func (w *Writes) Deleting() (keys []evidence.WriteKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, one := range w.all {
		if one.underway && key.Action == evidence.ActionDeletePod {
			keys = append(keys, key)
		}
	}
	return keys
}

// Inherit notes a failure that an earlier leader has journalled.
func (w *Writes) Inherit(failed evidence.Write, now evidence.Instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, known := w.all[failed.WriteKey]; !known {
		*entry(&w.all, failed.WriteKey) = write{Failure: Failure{Message: failed.Message, Refusal: failed.Refusal},
			firstTry: now - evidence.Instant(failed.For), began: now, ended: now}
	}
}

// AddTo adds the writes to a snapshot that has its lease, writers and journal. The failed deletion of a pod is remembered for as
// long as the pod and the proof are there, because it is not tried while the host boots.
func (w *Writes) AddTo(seen *evidence.Snapshot, now evidence.Instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen.Asked.Writes = true
	// The lag lasts to the end of an incident. A write that was stored late would otherwise refute its proof afterwards.
	if seen.Lease.Lag > 0 || now < w.slowUntil || seen.Journal.Open() && seen.Journal.Name == w.slowIncident {
		seen.WriteLag = evidence.MaxLag
		w.slowIncident = cmp.Or(seen.Journal.Name, w.slowIncident)
	}
	for key, one := range w.all {
		there := !seen.Listed || slices.ContainsFunc(seen.Writers, func(x evidence.Writer) bool { return x.UID == key.Target })
		lasts := one.underway || key.Action == evidence.ActionDeletePod && there && seen.Journal.ProofRecorded
		if !lasts && now.Sub(one.ended) > forgetWriteAfter {
			delete(w.all, key)
			continue
		}
		seen.Writes = append(seen.Writes, evidence.Write{
			WriteKey: key, Underway: one.underway, Message: one.Message, Conflict: one.Conflict, Refusal: one.Refusal,
			For: now.Sub(one.firstTry), Ago: now.Sub(one.ended),
		})
	}
}
