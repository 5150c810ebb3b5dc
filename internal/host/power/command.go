// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/fencing"
)

// NotCommandedError means that a check right before the command has refused it, although the device was ready.
type NotCommandedError struct{ Why error }

func (e NotCommandedError) Error() string { return "nothing was commanded: " + e.Why.Error() }

func (e NotCommandedError) Unwrap() error { return e.Why }

// Withdrawn begins the message of a command that never reached its device.
const Withdrawn = "withdrawn before the call: "

// Result is how a command has ended.
type Result struct {
	memory.Answer
	// Needless is true if the driver sends no Off command to a machine that reads Off, and does not believe that reading.
	Needless bool
	// OffAt is when a reading of Off began in the session of the command. It is zero if there was none.
	OffAt evidence.Instant
}

// Withdraw returns the result of a command whose device was not called.
func Withdraw(why error) Result {
	return Result{Answer: memory.Answer{State: evidence.AttemptFailed, Message: Withdrawn + why.Error()}}
}

// Answered returns the result of a command that was sent.
func Answered(state evidence.AttemptState, message string) Result {
	return Result{Answer: memory.Answer{State: state, Message: message, Called: true}}
}

// OffOrder has the conditions of an Off command.
type OffOrder struct {
	Permit permit.Cut
	// LastCheck is asked in the device's session, after the checks of identity and leadership and right before the command,
	// because a login may take a minute. Its error should be a NotCommandedError.
	LastCheck func(context.Context) error
	// IfAlreadyOff is the result if the device reads Off and its driver therefore sends nothing. Nil accepts that.
	IfAlreadyOff error
}

// SwitchOff commands a device off (invariants I4, I6). The caller has journalled the command, and ctx ends before another
// leader may assume that the call has ended.
func (d *Devices) SwitchOff(ctx context.Context, dev Device, o OffOrder) Result {
	if err := dev.mayCut(o.Permit); err != nil {
		return Withdraw(err)
	}
	var receipt fencing.Receipt
	var ended evidence.Instant
	out, err := d.command(ctx, dev, "Commanding Off", func(call context.Context) (_ fencing.Receipt, err error) {
		receipt, err = dev.driver.Isolate(call, dev.target, func(identity string) error {
			return d.checkInSession(call, dev, identity, o.LastCheck)
		})
		ended = d.Clock.Instant()
		if err == nil && receipt.AlreadyOff && o.IfAlreadyOff != nil {
			return receipt, NotCommandedError{Why: o.IfAlreadyOff}
		}
		// A slow device proves the host's end without a second session. A reading of On only shows that the command needs time.
		if err == nil && powerStates[receipt.After.Power].OffOrGone() {
			d.store(dev, answer{Reading: dev.cutReading(receipt.After), at: ended - evidence.Instant(receipt.After.Took), took: receipt.After.Took, urgent: true})
		}
		return receipt, err
	})
	out.FoundOn = receipt.Before == fencing.PowerOn
	out.Needless = errors.Is(err, fencing.ErrUnsupported)
	if err == nil && powerStates[receipt.After.Power].OffOrGone() {
		out.OffAt = ended - evidence.Instant(receipt.After.Took)
	}
	return out
}

// errNotGranted means that the permit's value is for another node, boot or method.
var errNotGranted = errors.New("the permit is not for this device")

func (d Device) mayCut(grant permit.Cut) error {
	if d.Err == nil && !grant.Covers(d.target.Node, d.bootID, d.Method) {
		return errNotGranted
	}
	return d.Err
}

func (d Device) mayPowerOn(grant permit.PowerBack) error {
	if d.Err == nil && !grant.Covers(d.target.Node, d.Method) {
		return errNotGranted
	}
	return d.Err
}

// checkInSession has the checks in a device's session before a command that ends a boot.
func (d *Devices) checkInSession(call context.Context, dev Device, identity string, last func(context.Context) error) error {
	if err := dev.checkIdentity(identity); err != nil {
		return err
	}
	if !d.leads() {
		return NotCommandedError{Why: errNotLeader}
	}
	return last(call)
}

// Reboot commands a device to reboot its machine, after the same checks as SwitchOff. The caller has journalled the command.
func (d *Devices) Reboot(ctx context.Context, dev Device, grant permit.Cut, lastCheck func(context.Context) error) Result {
	if err := dev.mayCut(grant); err != nil {
		return Withdraw(err)
	}
	return d.commandAsLeader(ctx, dev, "Commanding a reboot", func(call context.Context) (fencing.Receipt, error) {
		driver, can := dev.driver.(fencing.Rebooter)
		if !can {
			return fencing.Receipt{}, fencing.ErrUnsupported
		}
		return driver.Reboot(call, dev.target, func(identity string) error { return d.checkInSession(call, dev, identity, lastCheck) })
	})
}

// SwitchOn commands a device on. The caller has journalled the command.
func (d *Devices) SwitchOn(ctx context.Context, dev Device, grant permit.PowerBack) Result {
	if err := dev.mayPowerOn(grant); err != nil {
		return Withdraw(err)
	}
	return d.commandAsLeader(ctx, dev, "Commanding On", func(call context.Context) (fencing.Receipt, error) { return dev.driver.Release(call, dev.target) })
}

// CleanUp removes what the driver's Off command has left behind to keep the host off.
func (d *Devices) CleanUp(ctx context.Context, dev Device, grant permit.PowerBack) Result {
	if err := dev.mayPowerOn(grant); err != nil {
		return Withdraw(err)
	}
	return d.commandAsLeader(ctx, dev, "Cleaning up after an Off command", func(call context.Context) (_ fencing.Receipt, err error) {
		if cleaner, leavesState := dev.driver.(fencing.Cleaner); leavesState {
			err = cleaner.CleanUp(call, dev.target)
		}
		return fencing.Receipt{}, err
	})
}

func (d *Devices) leads() bool { return d.IsLeader == nil || d.IsLeader() }

// commandAsLeader runs a command that has no deadline in the journal.
func (d *Devices) commandAsLeader(ctx context.Context, dev Device, what string, do func(context.Context) (fencing.Receipt, error)) Result {
	ctx, cancel := context.WithTimeout(ctx, memory.SessionPause+2*dev.Timeout) // a reading may be under way
	defer cancel()
	out, err := d.command(ctx, dev, what, func(call context.Context) (fencing.Receipt, error) {
		if !d.leads() {
			return fencing.Receipt{}, NotCommandedError{Why: errNotLeader}
		}
		return do(call)
	})
	if refused, is := errors.AsType[NotCommandedError](err); is {
		out.Called = false
		out.Message = Withdrawn + dev.cut(refused.Why.Error())
	}
	return out
}

// command calls the driver when the device is free, within the method's timeout.
func (d *Devices) command(ctx context.Context, dev Device, what string, do func(context.Context) (fencing.Receipt, error)) (Result, error) {
	end, err := d.openSession(ctx, dev)
	if err != nil {
		return Withdraw(errors.New("the device was busy for too long")), err
	}
	failed := true
	defer func() { end(failed) }()
	call, cancel := context.WithTimeout(ctx, dev.Timeout)
	defer cancel()
	logf.FromContext(ctx).Info(what, "method", dev.Method, "host", dev.target.Node, "boot", dev.bootID)
	receipt, err := do(call)
	failed = err != nil && !errors.As(err, new(NotCommandedError))
	switch {
	case err == nil:
		return Answered(evidence.AttemptAccepted, dev.cut(fmt.Sprintf("accepted in %s; %s", receipt.Took.Round(time.Millisecond), receipt.Detail))), nil
	case errors.Is(err, fencing.ErrUnclear):
		return Answered(evidence.AttemptUnclear, dev.cut(err.Error())), err
	default:
		return Answered(evidence.AttemptFailed, dev.cut(err.Error())), err
	}
}
