// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package ipmi isolates hosts by the power control of their baseboard management controller, over IPMI 2.0 on the LAN (RMCP+).
//
// It speaks the protocol itself, and only the part that fencing needs, because what it reads is proof: no byte of an answer
// is looked at before the session's integrity code over it is found good (docs/adr/0003-ipmi-over-lan.md). Every call is a session
// of its own: open, read the identity, read the power, perhaps command, close.
package ipmi

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/stagger"
	"github.com/holdfast-dev/holdfast/fencing/names"
)

const (
	// Name is the driver's name.
	Name = "ipmi"
	// OptionCipherSuite is the option for the cipher suite: "3" (the default) or "17".
	OptionCipherSuite = "cipherSuite"
	// DefaultPort is where BMCs listen, UDP.
	DefaultPort = 623

	defaultCipherSuite = "3"
	// The limits of IPMI 2.0, in bytes.
	usernameMax = 16
	passwordMax = 20
)

// Driver implements fencing.Driver. The zero value works. All that is kept between calls are the addresses that names of BMCs resolved to last.
type Driver struct {
	// random replaces crypto/rand in tests, names the process's resolver.
	random io.Reader
	names  *names.Resolver
	// readsNothingAfter is for tests that replay a session without a reading after the command.
	readsNothingAfter bool
}

var _ fencing.Driver = Driver{}

// New returns the driver.
func New() Driver { return Driver{random: rand.Reader} }

// Describe implements fencing.Driver.
func (Driver) Describe() fencing.Description {
	return fencing.Description{Name: Name, Strength: fencing.StrengthPowerOff, Coverage: fencing.Coverage{Host: true}}
}

// Observe implements fencing.Driver.
func (d Driver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	begun := time.Now()
	reading := fencing.Reading{Power: fencing.PowerUnreadable}
	err := d.within(ctx, t, func(s *session) (err error) {
		if reading.Identity, err = s.identity(ctx); err != nil {
			return err
		}
		now, err := s.chassis(ctx)
		reading.Power, reading.Detail = now.power, now.words
		return err
	})
	reading.Took = time.Since(begun)
	return reading, err
}

// Isolate implements fencing.Driver. The command is Chassis Control "power down", which asks no operating system.
func (d Driver) Isolate(ctx context.Context, t fencing.Target, permit func(identity string) error) (fencing.Receipt, error) {
	return d.command(ctx, t, powerDown, permit)
}

// Release implements fencing.Driver. The command is Chassis Control "power up".
func (d Driver) Release(ctx context.Context, t fencing.Target) (fencing.Receipt, error) {
	return d.command(ctx, t, powerUp, func(string) error { return nil })
}

// command gives a power command in a session of its own, after permit has agreed to the identity read in it.
func (d Driver) command(ctx context.Context, t fencing.Target, action byte, permit func(identity string) error) (fencing.Receipt, error) {
	begun := time.Now()
	var accepted time.Time
	receipt := fencing.Receipt{Before: fencing.PowerUnreadable}
	err := d.within(ctx, t, func(s *session) (err error) {
		if receipt.Identity, err = s.identity(ctx); err != nil {
			return err
		}
		// A BMC that cannot read its power may still switch it: the command is given all the same.
		before, _ := s.chassis(ctx)
		receipt.Before = before.power
		if err := permit(receipt.Identity); err != nil {
			return err
		}
		receipt.Detail, err = s.control(ctx, action, before.power)
		if err == nil && action == powerDown && !d.readsNothingAfter {
			accepted = time.Now()
			receipt.After = s.readAfter(ctx, receipt.Identity)
		}
		return err
	})
	receipt.Took = time.Since(begun)
	if receipt.After.Power != 0 {
		receipt.After.Took = time.Since(accepted)
	}
	return receipt, err
}

// maxReadAfter limits the reading after an Off command: some BMCs are unreachable while their host is off.
const maxReadAfter = 2 * time.Second

// readAfter reads the power once more, or returns the zero Reading.
func (s *session) readAfter(ctx context.Context, identity string) fencing.Reading {
	ctx, done := context.WithTimeout(ctx, maxReadAfter)
	defer done()
	now, err := s.chassis(ctx)
	if err != nil {
		return fencing.Reading{}
	}
	return fencing.Reading{Power: now.power, Identity: identity, Detail: now.words}
}

// within calls do in a session with the target and ends the session. Its errors name the device.
func (d Driver) within(ctx context.Context, t fencing.Target, do func(*session) error) error {
	a, err := accessOf(t)
	if err != nil {
		return err
	}
	random := d.random
	if random == nil {
		random = rand.Reader
	}
	named := func(err error) error {
		if err != nil {
			return fmt.Errorf("%s: %w", a.address, err)
		}
		return nil
	}
	l, hangUp, err := d.dial(ctx, t.Address, a)
	if err != nil {
		return named(fmt.Errorf("%w: %w", fencing.ErrUnreachable, err))
	}
	defer hangUp()
	s, err := openSession(ctx, l, a, random)
	if err != nil {
		return named(err)
	}
	defer s.close()
	return named(do(s))
}

// dial connects to the first address of host that answers. Only one of them gets a login, because a BMC has few sessions.
func (d Driver) dial(ctx context.Context, host string, a access) (l *line, hangUp func(), err error) {
	addresses, err := cmp.Or(d.names, names.Default).Addresses(ctx, host)
	if err != nil {
		return nil, nil, err
	}
	chosen := addresses[0]
	if len(addresses) > 1 {
		chosen, err = stagger.First(ctx, addresses, func(ctx context.Context, address string) (string, error) {
			return address, ping(ctx, net.JoinHostPort(address, a.port))
		}, func(string) {})
		if err != nil {
			return nil, nil, err
		}
	}
	return dial(ctx, net.JoinHostPort(chosen, a.port))
}

// access is a target, checked.
type access struct {
	// address is host:port, for messages.
	address  string
	port     string
	suite    suite
	username string
	// key is the password, padded with zeros to 20 bytes (IPMI 2.0 §13.31).
	key []byte
}

// accessOf checks the target. Its errors wrap fencing.ErrInvalidTarget, name the field and never show credentials.
func accessOf(t fencing.Target) (access, error) {
	invalid := func(format string, args ...any) (access, error) {
		return access{}, fmt.Errorf("%w: %s", fencing.ErrInvalidTarget, fmt.Sprintf(format, args...))
	}
	id := defaultCipherSuite
	for option, value := range t.Options {
		if option != OptionCipherSuite {
			return invalid("option %q is not known: driver %s has %s", option, Name, OptionCipherSuite)
		}
		id = strings.TrimSpace(value)
	}
	address, port, err := t.Endpoint(DefaultPort)
	if err != nil {
		return access{}, err
	}
	s, known := suites[id]
	c := t.Credentials
	switch {
	case !known:
		return invalid("option %s is %q: set 3 or 17", OptionCipherSuite, id)
	case len(c.Username) == 0 || len(c.Username) > usernameMax:
		return invalid("credentials: the user name has %d bytes, IPMI 2.0 takes 1 to %d: correct the key username of the Secret", len(c.Username), usernameMax)
	case len(c.Password) == 0 || len(c.Password) > passwordMax:
		return invalid("credentials: the password has %d bytes, IPMI 2.0 takes 1 to %d: correct the key password of the Secret", len(c.Password), passwordMax)
	}
	key := make([]byte, passwordMax)
	copy(key, c.Password)
	return access{
		address:  net.JoinHostPort(address, port),
		port:     port,
		suite:    s,
		username: c.Username,
		key:      key,
	}, nil
}
