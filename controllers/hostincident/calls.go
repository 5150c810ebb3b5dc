// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// deviceCalls has the commands that this process is sending to devices, and the answers that are not journalled yet. If
// the process dies, the attempts stay Intended, and the next leader waits until the calls must have ended.
type deviceCalls struct {
	mu  sync.Mutex
	all map[string]*deviceCall // by incident and attempt
}

type deviceCall struct {
	power.Result
	done, unreported bool
	answeredAt       time.Time
}

func callKey(incident, attempt string) string { return incident + "/" + attempt }

// send runs a journalled command in the background, because a device may take minutes. It must be called before anything
// else reconciles the host.
func (r *Reconciler) send(ctx context.Context, host, name string, command func(context.Context) power.Result) error {
	r.calls.set(name, deviceCall{})
	return r.Devices.Go(ctx, host, func(ctx context.Context) {
		result := power.Result{State: v1alpha1.AttemptUnclear, Message: "the call was interrupted", Called: true}
		defer func() {
			r.calls.set(name, deviceCall{Result: result, done: true, unreported: true, answeredAt: r.Clock.Now()})
		}()
		result = command(ctx)
	})
}

func (c *deviceCalls) set(name string, call deviceCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = map[string]*deviceCall{}
	}
	c.all[name] = &call
}

func (c *deviceCalls) underway(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	one, ok := c.all[name]
	return ok && !one.done
}

// running reports whether this process is sending a command of the incident.
func (c *deviceCalls) running(h *v1alpha1.HostIncident) bool {
	if h == nil {
		return false
	}
	if c.underway(callKey(h.Name, switchOnID)) {
		return true
	}
	for _, a := range h.Status.Attempts {
		if c.underway(callKey(h.Name, a.ID)) {
			return true
		}
	}
	return false
}

// addAnswers adds the devices' new answers to a journal that was just read. The next write of the journal stores them.
// An answer is kept until a journal is read that has it.
func (c *deviceCalls) addAnswers(h *v1alpha1.HostIncident) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range h.Status.Attempts {
		a := &h.Status.Attempts[i]
		if one := c.answerFor(callKey(h.Name, a.ID), a.State == v1alpha1.AttemptIntended); one != nil {
			a.State, a.Message, a.AnsweredAt = one.State, one.Message, &metav1.Time{Time: one.answeredAt}
			if one.FoundOn && a.PowerBefore != evidence.PowerOn.String() { // the host was switched on after the decision
				a.PowerBefore = evidence.PowerOn.String()
				notePowerWasOn(&h.Status, *a)
			}
		}
	}
	if p := h.Status.PowerBack; p != nil {
		if one := c.answerFor(callKey(h.Name, switchOnID), p.State == v1alpha1.PowerBackIntended); one != nil {
			p.State, p.Message, p.AnsweredAt = v1alpha1.PowerBackState(one.State), one.Message, &metav1.Time{Time: one.answeredAt}
		}
	}
}

// answerFor returns the answer that a journal lacks, or nil. c.mu must be held.
func (c *deviceCalls) answerFor(name string, lacks bool) *deviceCall {
	one, ok := c.all[name]
	switch {
	case !ok || !one.done:
	case lacks:
		return one
	case !one.unreported:
		delete(c.all, name)
	}
	return nil
}

// takeUnreported returns the answer to an attempt the first time that it is asked for.
func (c *deviceCalls) takeUnreported(name string) (v1alpha1.AttemptState, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one, ok := c.all[name]
	if !ok || !one.unreported {
		return "", false
	}
	one.unreported = false
	return one.State, true
}
