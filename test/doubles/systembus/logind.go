// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package systembus

import (
	"context"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	login        = "org.freedesktop.login1"
	loginManager = login + ".Manager"
	loginPath    = dbus.ObjectPath("/org/freedesktop/login1")
)

// LogindHost are Units of a host that also has a logind.
type LogindHost interface{ Logind() *Logind }

// Logind announces shutdowns on the bus, and issues locks that delay them: org.freedesktop.login1(5). Create it with
// NewLogind.
type Logind struct {
	delay time.Duration

	mu                  sync.Mutex
	preparing, sleeping bool
	matches             map[*busClient][]string
	locks               map[*lock]struct{}
	// PowerOff begins to shut the host down. Without it, such calls are refused.
	PowerOff func() error
}

// lock delays a shutdown until every copy of its descriptor is closed.
type lock struct {
	who      string
	released chan struct{}
}

// NewLogind returns a logind that waits for locks no longer than delay, which is its InhibitDelayMaxSec.
func NewLogind(delay time.Duration) *Logind {
	return &Logind{delay: delay, matches: map[*busClient][]string{}, locks: map[*lock]struct{}{}}
}

// PrepareForShutdown announces a shutdown, and returns once every lock is released or the delay is over. action is
// logind's name for the kind of shutdown, such as reboot or poweroff. It returns the owners of locks that were not
// released in time.
func (l *Logind) PrepareForShutdown(action string) (late []string) { return l.prepare(action) }

// sleep is the action that is no shutdown.
const sleep = "hibernate"

// PrepareForSleep is PrepareForShutdown for a sleep.
func (l *Logind) PrepareForSleep() (late []string) { return l.prepare(sleep) }

// Wake announces that the host has resumed.
func (l *Logind) Wake() { l.announce(false, sleep) }

func (l *Logind) prepare(action string) (late []string) {
	ctx, cancel := context.WithTimeout(context.Background(), l.delay)
	defer cancel()
	for _, held := range l.announce(true, action) {
		select {
		case <-held.released:
		case <-ctx.Done():
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for held := range l.locks {
		late = append(late, held.who)
	}
	return late
}

// CancelShutdown announces that the shutdown is cancelled.
func (l *Logind) CancelShutdown(action string) { l.announce(false, action) }

// announce sends the signals to all clients that match them, and returns the current locks.
func (l *Logind) announce(down bool, action string) []*lock {
	l.mu.Lock()
	l.preparing, l.sleeping = down && action != sleep, down && action == sleep
	var locks []*lock
	for held := range l.locks {
		locks = append(locks, held)
	}
	tell := map[*busClient][]*dbus.Message{}
	for _, signal := range []struct {
		member string
		body   []any
	}{
		// Since systemd 255.
		{"PrepareForShutdownWithMetadata", []any{down, map[string]dbus.Variant{"type": dbus.MakeVariant(action)}}},
		{"PrepareForShutdown", []any{down}},
		{"PrepareForSleep", []any{down}},
	} {
		for c, rules := range l.matches {
			if selected(rules, signal.member) && (action == sleep) == (signal.member == "PrepareForSleep") {
				tell[c] = append(tell[c], signalOf(login, loginPath, loginManager, signal.member, signal.body...))
			}
		}
	}
	l.mu.Unlock()
	for c, signals := range tell {
		for _, s := range signals {
			_ = c.send(s) // the client may have left
		}
	}
	return locks
}

// selected reports whether a match rule selects a signal of logind's manager.
func selected(rules []string, member string) bool {
	signal := map[string]string{"type": "signal", "sender": login, "interface": loginManager, "path": string(loginPath), "member": member}
	for _, rule := range rules {
		fits := true
		for _, part := range strings.Split(rule, ",") {
			key, value, _ := strings.Cut(part, "=")
			is, known := signal[key]
			fits = fits && (!known || strings.Trim(value, "'") == is)
		}
		if fits {
			return true
		}
	}
	return false
}

func (l *Logind) match(c *busClient, rule string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.matches[c] = append(l.matches[c], rule)
}

func (l *Logind) forget(c *busClient) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.matches, c)
}

// answer answers a call to logind.
func (l *Logind) answer(c *busClient, m *dbus.Message, method string) error {
	switch method {
	case "org.freedesktop.DBus.Properties.Get":
		l.mu.Lock()
		properties := map[string]any{"InhibitDelayMaxUSec": uint64(l.delay / time.Microsecond), "PreparingForShutdown": l.preparing, "PreparingForSleep": l.sleeping} //nolint:gosec // no delay is negative
		l.mu.Unlock()
		value, known := properties[text(m, 1)]
		if !known {
			return c.refuse(m, "org.freedesktop.DBus.Error.UnknownProperty", text(m, 1)+" is not supported by this fake")
		}
		return c.reply(m, dbus.MakeVariant(value))
	case loginManager + ".Inhibit":
		return l.inhibit(c, m)
	case loginManager + ".PowerOff":
		if l.PowerOff == nil {
			return c.refuse(m, "org.freedesktop.DBus.Error.AccessDenied", "this host cannot be shut down")
		}
		if err := l.PowerOff(); err != nil {
			return c.refuse(m, login+".OperationInProgress", err.Error())
		}
		return c.reply(m)
	default:
		return c.refuse(m, "org.freedesktop.DBus.Error.UnknownMethod", method+" is not supported by this fake")
	}
}

// inhibit implements Inhibit(what, who, why, mode). It returns one end of a pipe. The lock is released when every copy
// of that end is closed.
func (l *Logind) inhibit(c *busClient, m *dbus.Message) error {
	what, who, mode := text(m, 0), text(m, 1), text(m, 3)
	if what != "shutdown" && what != "shutdown:sleep" || mode != "delay" {
		return c.refuse(m, "org.freedesktop.DBus.Error.InvalidArgs", "only shutdown and sleep can be inhibited here, and only by delay")
	}
	if !c.takesFiles {
		return c.refuse(m, "org.freedesktop.DBus.Error.NotSupported", "the lock is a file descriptor, and this connection has not negotiated them")
	}
	ours, theirs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer theirs.Close()
	held := &lock{who: who, released: make(chan struct{})}
	l.mu.Lock()
	late := l.preparing || l.sleeping
	if !late {
		l.locks[held] = struct{}{}
	}
	l.mu.Unlock()
	if late {
		_ = ours.Close()
		return c.refuse(m, login+".OperationInProgress", "the host is shutting down already")
	}
	go func() {
		defer ours.Close()
		_, _ = io.Copy(io.Discard, ours) // ends when the other end is closed
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.locks, held)
		close(held.released)
	}()
	return c.reply(m, dbus.UnixFD(theirs.Fd())) //nolint:gosec // descriptors are small
}
