// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package agents switches hosts off and on through ClusterLabs' fence agents, the programs that Pacemaker uses.
//
// The programs run in a container of their own, where package runner starts them. They are given no Secret by this
// package, only its name. No agent reads a machine's UUID back, so their readings have no identity.
package agents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

const (
	// Name is the driver's name.
	Name = "agent"
	// OptionAgent is the option that names the agent, such as fence_ipmilan.
	OptionAgent = "agent"
	// OptionTrustUnlisted is the option that permits an agent without an entry in the table of trust.
	OptionTrustUnlisted = fencing.OptionTrustUnlisted
)

// Actions of agents that the driver uses. It never uses reboot, which is also the default of an agent without action.
const (
	ActionStatus = "status"
	ActionOff    = "off"
	ActionOn     = "on"
)

// Call is one run of an agent.
type Call struct {
	Agent  string `json:"agent"`
	Action string `json:"action"`
	// Parameters are the agent's, without secrets.
	Parameters map[string]string `json:"parameters,omitempty"`
	// Secret names the Secret with the other parameters, or is empty.
	Secret string `json:"secret,omitempty"`
}

// Result is what an agent answered.
type Result struct {
	Exit int `json:"exit"`
	// Output is its standard output, and Errors the last words of its standard error. Both are without secrets.
	Output string `json:"output"`
	Errors string `json:"errors,omitempty"`
}

// Runner runs agents. An error that wraps none of package fencing's errors means that the agent was started and may
// have done what it was told.
type Runner interface {
	Run(ctx context.Context, call Call) (Result, error)
}

// Driver implements fencing.Driver.
type Driver struct {
	runner Runner
	// between is the pause between two readings of Off by a machine that got no command.
	between time.Duration
}

var _ fencing.Driver = Driver{}

// offTwiceApart is how long a machine that got no command must have read Off. A machine that is restarting reads On
// again before.
const offTwiceApart = 10 * time.Second

// New returns the driver.
func New(r Runner) Driver { return Driver{runner: r, between: offTwiceApart} }

// Describe implements fencing.Driver.
func (Driver) Describe() fencing.Description {
	return fencing.Description{Name: Name, Strength: fencing.StrengthPowerOff, Coverage: fencing.Coverage{Host: true}, ReadsSecrets: true, Heavy: true}
}

// Observe implements fencing.Driver.
func (d Driver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	began := time.Now()
	r := fencing.Reading{Power: fencing.PowerUnreadable}
	c, _, err := callFor(ctx, t)
	if err == nil {
		r.Power, r.Detail, err = d.status(ctx, c)
	}
	r.Took = time.Since(began)
	return r, nameDevice(t, err)
}

// Isolate implements fencing.Driver, but for one thing: an agent sends nothing to a machine that reads off. The receipt
// then says AlreadyOff.
func (d Driver) Isolate(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	began := time.Now()
	receipt := fencing.Receipt{Before: fencing.PowerUnreadable}
	c, trust, err := callFor(ctx, t)
	if err == nil {
		err = permit("")
	}
	if err == nil {
		receipt, err = d.off(ctx, c, trust)
	}
	receipt.Took = time.Since(began)
	return receipt, nameDevice(t, err)
}

// off commands Off. If the machine reads off already, the agent is asked again after a pause, and then commands a
// machine that was only restarting.
func (d Driver) off(ctx context.Context, c Call, trust trust) (fencing.Receipt, error) {
	c.Action = ActionOff
	receipt := fencing.Receipt{Before: fencing.PowerUnreadable}
	sent, words, err := d.command(ctx, c, trust)
	if err == nil && !sent {
		if !trust.readsOffRightly() {
			return receipt, fmt.Errorf("%w: %s says that the machine is off and sends nothing, but %s", fencing.ErrUnsupported, c.Agent, trust.lies)
		}
		if err := sleep(ctx, d.between); err != nil {
			return receipt, fmt.Errorf("%w: the machine reads off, and there was no time to read it again: raise timeoutSeconds", fencing.ErrUnreachable)
		}
		began := time.Now()
		if sent, words, err = d.command(ctx, c, trust); err == nil && !sent {
			receipt.AlreadyOff, receipt.Before, receipt.Detail = true, fencing.PowerOff, words
			receipt.After = fencing.Reading{Power: fencing.PowerOff, Detail: words, Took: time.Since(began)}
			return receipt, nil
		}
	}
	if err != nil {
		return receipt, err
	}
	receipt.Before, receipt.Detail = fencing.PowerOn, words // an agent commands only what reads on
	accepted := time.Now()
	c.Action = ActionStatus
	if power, words, err := d.status(ctx, c); err == nil {
		receipt.After = fencing.Reading{Power: power, Detail: words, Took: time.Since(accepted)}
	}
	return receipt, nil
}

// Release implements fencing.Driver.
func (d Driver) Release(ctx context.Context, t fencing.Target) (fencing.Receipt, error) {
	began := time.Now()
	receipt := fencing.Receipt{Before: fencing.PowerUnreadable}
	c, trust, err := callFor(ctx, t)
	if err == nil {
		c.Action = ActionOn
		_, receipt.Detail, err = d.command(ctx, c, trust)
	}
	receipt.Took = time.Since(began)
	return receipt, nameDevice(t, err)
}

// status reads the power. Exit code and words must agree.
func (d Driver) status(ctx context.Context, c Call) (fencing.Power, string, error) {
	c.Action = ActionStatus
	r, err := d.runner.Run(ctx, c)
	switch {
	case isFencingError(err):
		return fencing.PowerUnreadable, "", err
	case err != nil:
		return fencing.PowerUnreadable, "", fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	case r.Exit == 0 && r.says("Status: ON"):
		return fencing.PowerOn, r.words(), nil
	case r.Exit == 2 && r.says("Status: OFF"):
		return fencing.PowerOff, r.words(), nil
	case r.loginFailed():
		return fencing.PowerUnreadable, "", fmt.Errorf("%w: %s", fencing.ErrLoginUnclear, r.failure(c))
	default:
		return fencing.PowerUnreadable, "", fmt.Errorf("%w: %s", fencing.ErrUnreachable, r.failure(c))
	}
}

// command runs off or on. It reports whether the agent sent a command, which it does only if the machine has the other
// state.
func (d Driver) command(ctx context.Context, c Call, trust trust) (sent bool, words string, err error) {
	state := map[string]string{ActionOff: "OFF", ActionOn: "ON"}[c.Action]
	r, err := d.runner.Run(ctx, c)
	switch {
	case isFencingError(err):
		return false, "", err
	case err != nil:
		return false, "", fmt.Errorf("%w: %w", fencing.ErrUnclear, err)
	case r.Exit == 0 && r.says("Success: Powered "+state):
		return true, r.words(), nil
	case r.Exit == 0 && r.says("Success: Already "+state):
		return false, r.words(), nil
	case trust.slow && r.Exit == 1 && strings.Contains(r.Errors, "Failed: Timed out waiting to power "+state):
		return true, "the platform has taken the command", nil
	default: // exit code 1 is every failure, also "sent, but still on"
		return false, "", fmt.Errorf("%w: %s", fencing.ErrUnclear, r.failure(c))
	}
}

// callFor returns the agent with its parameters, and how far its word is trusted.
func callFor(ctx context.Context, t fencing.Target) (Call, trust, error) {
	if err := context.Cause(ctx); err != nil {
		return Call{}, trust{}, fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	}
	c := Call{Agent: t.Options[OptionAgent], Parameters: maps.Clone(t.Options), Secret: t.Secret}
	if c.Agent == "" {
		return c, trust{}, fmt.Errorf("%w: options.%s is empty: name a fence agent, such as fence_ipmilan", fencing.ErrInvalidTarget, OptionAgent)
	}
	how, err := trustIn(c.Agent, t.Options[OptionTrustUnlisted] == "true")
	if err != nil {
		return c, how, err
	}
	delete(c.Parameters, OptionAgent)
	delete(c.Parameters, OptionTrustUnlisted)
	if how.machine == byPlug && c.Parameters[fencing.OptionPlug] == "" {
		return c, how, fmt.Errorf("%w: %s needs options.%s, which names the machine: set it for node %s", fencing.ErrInvalidTarget, c.Agent, fencing.OptionPlug, t.Node)
	}
	if how.machine == byAddress && t.Address == "" {
		return c, how, fmt.Errorf("%w: %s needs the device's address: set it for node %s", fencing.ErrInvalidTarget, c.Agent, t.Node)
	}
	if how.slow && c.Parameters["power_timeout"] == "" {
		c.Parameters["power_timeout"] = "1" // the caller waits for the effect; an agent that is killed has proven nothing
	}
	if t.Address != "" {
		c.Parameters["ip"] = t.Address
	}
	if t.Port != 0 {
		c.Parameters["ipport"] = strconv.Itoa(t.Port)
	}
	return c, how, nil
}

// isFencingError reports whether the error says by itself what became of the call.
func isFencingError(err error) bool {
	for _, known := range []error{fencing.ErrUnreachable, fencing.ErrInvalidTarget, fencing.ErrUnsupported, fencing.ErrUnclear, fencing.ErrDenied, fencing.ErrSecretMissing, fencing.ErrSecretMalformed} {
		if errors.Is(err, known) {
			return true
		}
	}
	return false
}

// nameDevice adds the device to an error.
func nameDevice(t fencing.Target, err error) error {
	if err == nil || t.Address == "" {
		return err
	}
	return fmt.Errorf("%s: %w", t.Address, err)
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
