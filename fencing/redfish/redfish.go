// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package redfish switches hosts off and on through a management controller that speaks Redfish over HTTPS.
//
// Every call connects by itself, without a proxy. A command that the device may have carried out is never
// repeated, and no redirect leads to another host or port.
package redfish

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

const (
	// Name is the driver's name.
	Name = "redfish"
	// DefaultPort is where BMCs listen, TCP.
	DefaultPort = 443
	// OptionCertificateAuthority is the option for PEM certificates that signed those of the devices.
	OptionCertificateAuthority = "certificateAuthority"
	// OptionCertificateSHA256 is the option for the SHA-256 fingerprint of the device's own certificate. Such a
	// certificate needs no authority, and no name.
	OptionCertificateSHA256 = "certificateSHA256"
	// OptionRSAKeyExchange is the option that, with "true", also permits cipher suites without forward secrecy.
	OptionRSAKeyExchange = "rsaKeyExchange"
)

// Driver implements fencing.Driver. The zero value works, but remembers nothing between calls.
type Driver struct {
	// TrustsAnyCertificate turns the check of a device's certificate off for targets that have no option about it.
	TrustsAnyCertificate bool

	// memories has a memory for each memoryKey.
	memories *sync.Map
}

var (
	_ fencing.Driver        = Driver{}
	_ fencing.RightsChecker = Driver{}
)

// New returns a driver that remembers the path of each host's system, and how its device authenticates.
func New() Driver { return Driver{memories: new(sync.Map)} }

// Describe implements fencing.Driver.
func (Driver) Describe() fencing.Description {
	return fencing.Description{Name: Name, Strength: fencing.StrengthPowerOff, Coverage: fencing.Coverage{Host: true}}
}

// Observe implements fencing.Driver.
func (d Driver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	began := time.Now()
	reading := fencing.Reading{Power: fencing.PowerUnreadable}
	err := d.within(ctx, t, func(c *connection) error {
		s, err := c.findSystem(ctx, t.Identity)
		if err != nil {
			return err
		}
		reading.Identity, reading.Power, reading.Detail = s.UUID, s.power(), c.describe(s)
		return nil
	})
	reading.Took = time.Since(began)
	return reading, err
}

// Isolate implements fencing.Driver. The command is ForceOff, which asks no operating system.
func (d Driver) Isolate(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	return d.command(ctx, t, forceOff, permit)
}

// Release implements fencing.Driver. The command is On.
func (d Driver) Release(ctx context.Context, t fencing.Target) (fencing.Receipt, error) {
	return d.command(ctx, t, on, func(string) error { return nil })
}

// maxReadAfter limits the reading after an Off command.
const maxReadAfter = 2 * time.Second

// command sends a power command, after permit has agreed to the identity that the same call has read.
func (d Driver) command(ctx context.Context, t fencing.Target, kind resetType, permit func(identity string) error) (fencing.Receipt, error) {
	began := time.Now()
	receipt := fencing.Receipt{Before: fencing.PowerUnreadable}
	err := d.within(ctx, t, func(c *connection) error {
		s, err := c.findSystem(ctx, t.Identity)
		if err != nil {
			return err
		}
		receipt.Identity, receipt.Before = s.UUID, s.power()
		if err := permit(s.UUID); err != nil {
			return err
		}
		if receipt.Detail, err = c.reset(ctx, s, kind); err != nil || kind != forceOff {
			return err
		}
		accepted := time.Now()
		after, done := context.WithTimeout(ctx, maxReadAfter)
		defer done()
		if now, err := c.readSystem(after, s.ID); err == nil {
			receipt.After = fencing.Reading{Power: now.power(), Identity: now.UUID, Detail: c.describe(now), Took: time.Since(accepted)}
		}
		return nil
	})
	receipt.Took = time.Since(began)
	return receipt, err
}

// within calls do with a connection to the target, and closes it. Errors name the device.
func (d Driver) within(ctx context.Context, t fencing.Target, do func(*connection) error) error {
	c, err := d.newConnection(t)
	if err != nil {
		return err
	}
	defer c.close()
	d.recall(c, t.Identity)
	defer d.remember(c, t.Identity)
	if err := do(c); err != nil {
		return fmt.Errorf("%s: %w", c.address, err)
	}
	return nil
}
