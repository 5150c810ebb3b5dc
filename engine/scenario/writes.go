// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// admit returns the error of a write. One that times out takes its time, or as long as the manager waits.
func (r *round) admit(write world.Write, within time.Duration) error {
	if r.dead() {
		return errChanged
	}
	err := r.Admit(write)
	if errors.Is(err, world.ErrTimedOut) {
		r.Wait(min(within, world.WriteTimeout), r.dead)
	}
	return err
}

func (r *round) end(key evidence.WriteKey, err error) {
	var failure memory.Failure
	if err != nil {
		failure.Message = err.Error()
	}
	r.remembered().Writes.End(key, failure, r.now())
}

// write sends a write that the whole host depends on, and waits for its answer.
func (r *round) write(key evidence.WriteKey, write world.Write, within time.Duration, effect func()) error {
	r.remembered().Writes.Begin(key, r.now())
	err := r.admit(write, within)
	if r.end(key, err); err == nil {
		effect()
	}
	return err
}

// writeBeside sends the writes of an action for one object. A call of awaitWrites must follow.
func (r *round) writeBeside(key evidence.WriteKey, writes func() error) error {
	if r.dead() {
		return errChanged
	}
	awaited := r.remembered().Writes.Begin(key, r.now()) < plan.Patience
	send := func() error {
		err := writes()
		if errors.Is(err, world.ErrTimedOut) {
			r.Schedule(world.WriteTimeout, func() { r.end(key, err) })
		} else {
			r.end(key, err)
		}
		return err
	}
	if !awaited {
		_ = send() // a later round finds the result
		return errChanged
	}
	err := send()
	r.unanswered = r.unanswered || errors.Is(err, world.ErrTimedOut)
	return err
}

// awaitWrites waits for the last n calls of writeBeside, while the round has patience left.
func (r *round) awaitWrites(n int) {
	began := r.Now
	for r.unanswered && r.Now-began < plan.PatienceLeft(r.waited, n) {
		r.Step(world.Tick)
	}
	r.waited += r.Now - began
	r.unanswered = false
}

// apply gives a write its effect if the world admits it.
func (r *round) apply(verb, kind, name string, effect func()) error {
	err := r.Admit(world.Write{Verb: verb, Kind: kind, Name: name})
	if err == nil {
		effect()
	}
	return err
}

func (r *round) writePod(verb, kind string, action plan.Action, effect func(*world.Pod)) error {
	p := r.Pod(action.Target)
	if p == nil {
		return errChanged
	}
	return r.writeBeside(action.Key(), func() error { return r.apply(verb, kind, p.Name, func() { effect(p) }) })
}

func (r *round) writeAttachment(verb string, action plan.Action, effect func(*evidence.Attachment)) error {
	return r.writeBeside(action.Key(), func() error {
		return r.apply(verb, "VolumeAttachment", action.Target, func() {
			if a := r.Attachment(action.Target); a != nil {
				effect(a)
			}
		})
	})
}

func (r *round) nodeWrite() world.Write {
	return world.Write{Verb: "update", Kind: "Node", Name: r.Host.Name}
}

func (r *round) setTaints(action plan.Action, fencedBy string, outOfService bool) error {
	if !r.hasNode() {
		return errChanged
	}
	return r.write(action.Key(), r.nodeWrite(), world.WriteTimeout, func() { r.SetTaints(fencedBy, outOfService) })
}
