// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Keys of the timers of an incident.
type (
	// Command is the ID of a command in the journal.
	Command string
	// Phase is the name of a phase in the journal.
	Phase string
	// Claim is "namespace/name".
	Claim string
	// AttemptState is an Off command in one of its states.
	AttemptState struct {
		ID    Command
		State evidence.AttemptState
	}
	// Entry tells a proof or an On command from the one that it has replaced in the journal.
	Entry struct {
		Method string
		// Second is its stored time, as Unix time. Number counts the On commands.
		Second int64
		Number int32
	}
)

// Incident is what an observer remembers of one incident.
type Incident struct {
	// KnownSince is when the observer first saw the incident.
	KnownSince evidence.Instant
	// Inherit runs what the observer takes over from an earlier leader's journal.
	Inherit sync.Once
	// Phases has those that this observer has begun.
	Phases   Timers[Phase]
	Attempts Timers[AttemptState]
	// Accepted has the Off commands that a device is known to have accepted.
	Accepted           Timers[Command]
	Proofs, OnCommands Timers[Entry]
	// OffReadings has the reports of devices in the journal.
	OffReadings   Timers[Entry]
	RestorePoints Timers[Claim]
	// ReportedGone has the Node whose machine the provider reports as gone. Its timer lasts even if the report does not,
	// because a sign of life after the first report refutes all later ones.
	ReportedGone Timers[UID]
	// FailedReads has the sources that a rest would not read again, while they fail.
	FailedReads Timers[string]
	Calls       Calls
	Replicas    Replicas
}

// Answer is how a call to a device has ended.
type Answer struct {
	// State is Accepted, Unclear or Failed, and Message says more.
	State   evidence.AttemptState
	Message string
	// Called is false if the driver was not called. FoundOn is true if the device read On right before an Off command.
	Called, FoundOn bool
	// At is the time of day of the answer.
	At time.Time
}

// Calls has the commands that this observer is sending, and the answers that are not journalled yet. If the observer dies,
// the commands stay Intended, and the next one waits until the calls must have ended.
type Calls struct {
	mu  sync.Mutex
	all map[Command]call
}

type call struct {
	answer         Answer
	done, reported bool
}

// Begin notes that a command is being sent.
func (c *Calls) Begin(id Command) { c.set(id, call{}) }

// End notes the answer to a command.
func (c *Calls) End(id Command, a Answer) { c.set(id, call{answer: a, done: true}) }

func (c *Calls) set(id Command, to call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = map[Command]call{}
	}
	c.all[id] = to
}

// Underway reports whether the command is being sent.
func (c *Calls) Underway(id Command) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	one, known := c.all[id]
	return known && !one.done
}

// AnyUnderway reports whether any command is being sent.
func (c *Calls) AnyUnderway() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.all {
		if !one.done {
			return true
		}
	}
	return false
}

// Answer returns the answer to a command, if it has come.
func (c *Calls) Answer(id Command) (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[id].answer, c.all[id].done
}

// TakeUnreported returns the answer to a command the first time that it is asked for.
func (c *Calls) TakeUnreported(id Command) (Answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one := c.all[id]
	if !one.done || one.reported {
		return Answer{}, false
	}
	one.reported = true
	c.all[id] = one
	return one.answer, true
}

// Journalled drops the answer to a command, which a stored journal has, unless it is still to be reported.
func (c *Calls) Journalled(id Command) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all[id].reported {
		delete(c.all, id)
	}
}

// Forget drops all that is known of a command.
func (i *Incident) Forget(id Command) {
	i.Attempts.Keep(func(a AttemptState) bool { return a.ID != id })
	i.Accepted.Keep(func(other Command) bool { return other != id })
	i.Calls.mu.Lock()
	defer i.Calls.mu.Unlock()
	delete(i.Calls.all, id)
}
