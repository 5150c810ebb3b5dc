// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package ec2 fences instances of Amazon EC2 through its query API. An instance is found by the Node's provider ID, and
// its identity is the instance ID, which EC2 never uses again.
package ec2

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
)

// Name is the driver's name in a FencingProfile.
const Name = "ec2"

// The options of the driver.
const (
	// OptionAction is ActionStop, the default, or ActionTerminate.
	OptionAction = "action"
	// OptionRegion is for provider IDs that name no zone.
	OptionRegion = "region"
	// OptionCertificateAuthority and OptionCertificateSHA256 verify an endpoint that no public authority has signed.
	OptionCertificateAuthority = https.OptionCertificateAuthority
	OptionCertificateSHA256    = https.OptionCertificateSHA256
)

// The values of OptionAction.
const (
	ActionStop      = "stop"
	ActionTerminate = "terminate"
)

// Driver implements fencing.Driver, fencing.Platform, fencing.RightsChecker, fencing.Destroyer, fencing.Eraser and fencing.Rebooter.
type Driver struct {
	pod   podIdentity
	disks knownDisks
}

// New returns the driver. It loads no credentials before its first call.
func New() *Driver { return &Driver{} }

// Describe implements fencing.Driver.
func (*Driver) Describe() fencing.Description {
	return fencing.Description{Name: Name, Strength: fencing.StrengthPowerOff, Coverage: fencing.Coverage{Host: true},
		AddressOptional: true, SecretOptional: true, ForgetsOnlyGone: true}
}

// Machine implements fencing.Platform. It returns the instance ID.
func (*Driver) Machine(t fencing.Target) (string, error) {
	id, _, err := parseProviderID(t)
	return id, err
}

// Destroys implements fencing.Destroyer.
func (*Driver) Destroys(t fencing.Target) bool { return t.Options[OptionAction] == ActionTerminate }

// Erases implements fencing.Eraser. An instance is taken to have an instance store until a reading has found that it has none.
func (d *Driver) Erases(t fencing.Target) string {
	if d.Destroys(t) {
		return erasesAll
	}
	id, _ := d.Machine(t) // nothing is known of an instance without an ID
	return d.disks.of(id).erasedByStop()
}

// Reboot implements fencing.Rebooter. EC2 resets an instance that has not shut down after some minutes.
func (d *Driver) Reboot(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	return d.command(ctx, t, func(c *connection, i instance) (string, error) {
		if err := permit(i.ID); err != nil {
			return "", err
		}
		return "EC2 has taken RebootInstances", c.command(ctx, "RebootInstances", url.Values{})
	})
}

// Observe implements fencing.Driver.
func (d *Driver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	began, out := time.Now(), fencing.Reading{Power: fencing.PowerUnreadable}
	err := d.withInstance(ctx, t, func(c *connection, i instance) error {
		out = i.reading(c.place)
		d.disks.learn(ctx, c, i)
		return nil
	})
	out.Took = time.Since(began)
	return out, err
}

// Isolate implements fencing.Driver.
func (d *Driver) Isolate(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	return d.command(ctx, t, func(c *connection, i instance) (string, error) {
		if err := permit(i.ID); err != nil {
			return "", err
		}
		if i.State == stateTerminated || i.State == stateShuttingDown && !d.Destroys(t) { // EC2 refuses to stop these
			return "instance " + i.ID + " is " + i.State + " already", nil
		}
		action, parameters := d.offCommand(t)
		return "EC2 has taken " + action, c.command(ctx, action, parameters)
	})
}

// Release implements fencing.Driver.
func (d *Driver) Release(ctx context.Context, t fencing.Target) (fencing.Receipt, error) {
	return d.command(ctx, t, func(c *connection, i instance) (string, error) {
		if i.State == stateTerminated || i.State == stateShuttingDown {
			return "", fmt.Errorf("%w: the instance is %s, and cannot be started", fencing.ErrUnsupported, i.State)
		}
		return "EC2 has taken StartInstances", c.command(ctx, "StartInstances", url.Values{})
	})
}

// CheckRights implements fencing.RightsChecker by a dry run of the Off command. Its error wraps fencing.ErrUnsupported
// if the instance is of a kind that a stop cannot fence.
func (d *Driver) CheckRights(ctx context.Context, t fencing.Target) error {
	return d.withInstance(ctx, t, func(c *connection, i instance) error {
		if err := c.operator.forbids(); err != nil {
			return err
		}
		if why := i.whyNotStoppable(); why != "" && !d.Destroys(t) {
			return fmt.Errorf("%w: %s: %s", fencing.ErrUnsupported, why, adviceTerminate)
		}
		action, parameters := d.offCommand(t)
		parameters.Set("DryRun", "true")
		err := c.command(ctx, action, parameters)
		if refused, ok := errors.AsType[*refusal](err); ok && refused.Code == "DryRunOperation" {
			return nil
		}
		return err
	})
}

// offCommand returns the call that switches an instance off. With Force alone, EC2 tries an orderly shutdown first.
func (d *Driver) offCommand(t fencing.Target) (action string, parameters url.Values) {
	parameters = url.Values{"Force": {"true"}, "SkipOsShutdown": {"true"}}
	if d.Destroys(t) {
		return "TerminateInstances", parameters
	}
	return "StopInstances", parameters
}

// command reads the instance, and makes a receipt of what send does with it.
func (d *Driver) command(ctx context.Context, t fencing.Target, send func(*connection, instance) (detail string, err error)) (fencing.Receipt, error) {
	began, out := time.Now(), fencing.Receipt{Before: fencing.PowerUnreadable}
	err := d.withInstance(ctx, t, func(c *connection, i instance) error {
		out.Before, out.Identity = i.reading(c.place).Power, i.ID
		detail, err := send(c, i)
		if err == nil {
			out.Detail = detail
		}
		return err
	})
	out.Took = time.Since(began)
	return out, err
}

// withInstance reads the target's instance and calls do in the same connection. An error names instance and endpoint.
func (d *Driver) withInstance(ctx context.Context, t fencing.Target, do func(*connection, instance) error) error {
	p, err := placeOf(t)
	if err != nil {
		return err
	}
	c, err := d.connect(ctx, t, p)
	if err != nil {
		return fmt.Errorf("%s: %w", p, err)
	}
	defer c.client.CloseIdleConnections()
	i, err := c.describe(ctx)
	if err == nil {
		err = do(c, i)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p, err)
	}
	return nil
}
