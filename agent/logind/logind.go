// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package logind learns from systemd-logind that this host shuts down or sleeps, and delays that until it is announced in the
// API: org.freedesktop.login1(5).
package logind

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"github.com/godbus/dbus/v5"

	"github.com/holdfast-dev/holdfast/agent/sysbus"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

const (
	name    = "org.freedesktop.login1"
	object  = dbus.ObjectPath("/org/freedesktop/login1")
	manager = name + ".Manager"
)

const (
	// maxDelay bounds the delay of a shutdown. By default logind waits no longer than 5 s (InhibitDelayMaxSec).
	maxDelay = 4 * time.Second
	// callTimeout bounds a call to logind.
	callTimeout = 5 * time.Second
	// firstRetryDelay is the pause after a connection has ended. It doubles with each failure, up to retryPeriod.
	firstRetryDelay = 100 * time.Millisecond
	retryPeriod     = 30 * time.Second
)

// errNoLogind means that the host has no logind or no system bus. Its kubelet cannot learn of shutdowns either.
var errNoLogind = errors.New("this host has no systemd-logind")

// State is what logind prepares the host for. The zero value is nothing.
type State struct {
	Down bool
	// Sleeps is true if the host is suspended or hibernates. logind waits for Delay at most before it does that.
	Sleeps bool
	Delay  time.Duration
}

// Config configures Listen.
type Config struct {
	// Socket is the socket of the system bus.
	Socket string
	// OnChange reports a state that differs from the last one. It returns once the API has taken that, or with an error when
	// ctx ends.
	OnChange func(ctx context.Context, s State) error
	// OnStatus is called with Alive if the agent is notified of shutdowns, Dead if the host has no logind, and Unread
	// if that is unknown.
	OnStatus func(wire.Health)
	Log      logr.Logger

	// maxDelay and after replace the constant and time.After in tests.
	maxDelay time.Duration
	after    func(time.Duration) <-chan time.Time
}

// listener remembers the last reported state between two connections.
type listener struct {
	Config
	state      State
	lastReason string
	// pause is the time to the next connection, if this one ends.
	pause time.Duration
}

// Listen reports each shutdown until ctx ends. It connects again soon after the bus has restarted, since no
// shutdown is delayed meanwhile. Without a logind it ends up trying every half a minute.
func Listen(ctx context.Context, c Config) {
	l := &listener{Config: c, pause: firstRetryDelay}
	if l.maxDelay == 0 {
		l.maxDelay, l.after = maxDelay, time.After
	}
	for ctx.Err() == nil {
		err := l.listen(ctx)
		if ctx.Err() != nil {
			return
		}
		l.reportError(err)
		select {
		case <-l.after(l.pause):
		case <-ctx.Done():
		}
		l.pause = min(2*l.pause, retryPeriod)
	}
}

// reportError reports that shutdowns are not noticed. It logs each reason once.
func (l *listener) reportError(err error) {
	status := wire.Unread
	if errors.Is(err, errNoLogind) {
		status = wire.Dead
	}
	l.OnStatus(status)
	if l.lastReason != err.Error() {
		l.lastReason = err.Error()
		l.Log.Info("This agent is not notified of shutdowns of its host; it works without that and tries again", "why", l.lastReason)
	}
}

// listen handles one connection, and returns the error that ended it.
func (l *listener) listen(ctx context.Context) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	conn, err := connect(ctx, l.Socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	signals := make(chan *dbus.Signal, 16)
	conn.Signal(signals)
	if err := subscribe(ctx, conn); err != nil {
		return err
	}
	state, err := readState(ctx, conn)
	if err != nil {
		return err
	}
	l.reportChange(ctx, state)
	for {
		lock, err := inhibit(ctx, conn, state)
		if err != nil {
			return err
		}
		l.OnStatus(wire.Alive)
		l.lastReason, l.pause = "", firstRetryDelay
		if state, err = nextSignal(signals); err == nil && state.Sleeps {
			state.Delay = readDelay(ctx, conn)
		}
		if err == nil {
			l.reportChange(ctx, state)
		}
		lock.release()
		if err != nil {
			return err
		}
	}
}

// nextSignal waits for PrepareForShutdown or PrepareForSleep.
func nextSignal(signals <-chan *dbus.Signal) (State, error) {
	for s := range signals {
		down, sleep := s.Name == manager+".PrepareForShutdown", s.Name == manager+".PrepareForSleep"
		if begins := false; (down || sleep) && dbus.Store(s.Body, &begins) == nil {
			return State{Down: down && begins, Sleeps: sleep && begins}, nil
		}
	}
	return State{}, errors.New("the connection to the system bus has ended")
}

// reportChange reports a changed state, within the time for which logind can be delayed.
func (l *listener) reportChange(ctx context.Context, state State) {
	if state == l.state {
		return
	}
	l.state = state
	l.Log.Info("systemd-logind reports on this host's shutdown", "shutsDown", state.Down, "sleeps", state.Sleeps)
	ctx, enough := context.WithTimeout(ctx, l.maxDelay)
	defer enough()
	if err := l.OnChange(ctx, state); err != nil {
		l.Log.Error(err, "The shutdown or sleep was not announced in time, and is not delayed any longer")
	}
}

func connect(ctx context.Context, socket string) (*dbus.Conn, error) {
	conn, err := sysbus.Connect(ctx, socket)
	switch {
	case errors.Is(err, syscall.ENOENT):
		return nil, fmt.Errorf("%w: there is no %s", errNoLogind, socket)
	case err != nil:
		return nil, fmt.Errorf("connect to the system bus at %s: %w", socket, err)
	default:
		return conn, nil
	}
}

// subscribe subscribes to logind's signals.
func subscribe(ctx context.Context, conn *dbus.Conn) error {
	ctx, enough := context.WithTimeout(ctx, callTimeout)
	defer enough()
	for _, signal := range []string{"PrepareForShutdown", "PrepareForSleep"} {
		if err := conn.AddMatchSignalContext(ctx, dbus.WithMatchSender(name), dbus.WithMatchObjectPath(object), dbus.WithMatchInterface(manager), dbus.WithMatchMember(signal)); err != nil {
			return fmt.Errorf("subscribe to logind's signal: %w", err)
		}
	}
	return nil
}

// readState returns what is already in progress.
func readState(ctx context.Context, conn *dbus.Conn) (s State, err error) {
	if s.Down, err = property[bool](ctx, conn, "PreparingForShutdown"); err == nil && !s.Down {
		s.Sleeps, err = property[bool](ctx, conn, "PreparingForSleep")
	}
	if s.Sleeps {
		s.Delay = readDelay(ctx, conn)
	}
	return s, err
}

// unknownDelay stands for an InhibitDelayMaxSec that cannot be read or has no limit.
const unknownDelay = time.Hour

func readDelay(ctx context.Context, conn *dbus.Conn) time.Duration {
	micros, err := property[uint64](ctx, conn, "InhibitDelayMaxUSec")
	if err != nil || micros > uint64(unknownDelay/time.Microsecond) {
		return unknownDelay
	}
	return time.Duration(micros) * time.Microsecond
}

func property[T any](ctx context.Context, conn *dbus.Conn, property string) (value T, err error) {
	ctx, enough := context.WithTimeout(ctx, callTimeout)
	defer enough()
	var variant dbus.Variant
	if err := conn.Object(name, object).CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, manager, property).Store(&variant); err != nil {
		return value, fmt.Errorf("ask logind whether the host shuts down: %w", markNoLogind(err))
	}
	value, ok := variant.Value().(T)
	if !ok {
		return value, fmt.Errorf("%w: who answers in its name says that %s is %s", errNoLogind, property, variant)
	}
	return value, nil
}

// markNoLogind wraps errNoLogind if the bus has no logind. A logind that does not answer is another error.
func markNoLogind(err error) error {
	var refusal dbus.Error
	if errors.As(err, &refusal) {
		switch refusal.Name {
		case "org.freedesktop.DBus.Error.ServiceUnknown", "org.freedesktop.DBus.Error.NameHasNoOwner", "org.freedesktop.systemd1.NoSuchUnit":
			return fmt.Errorf("%w: %w", errNoLogind, err)
		}
	}
	return err
}

// lock delays a shutdown until it is released. logind waits until every copy of the file is closed.
type lock struct{ file *os.File }

func (l lock) release() {
	if l.file != nil {
		_ = l.file.Close() // nothing was written to it
	}
}

// inhibit takes the lock that delays the next shutdown or sleep. During either, logind issues no locks.
func inhibit(ctx context.Context, conn *dbus.Conn, s State) (lock, error) {
	if s.Down || s.Sleeps {
		return lock{}, nil
	}
	ctx, enough := context.WithTimeout(ctx, callTimeout)
	defer enough()
	var fd dbus.UnixFD
	err := conn.Object(name, object).CallWithContext(ctx, manager+".Inhibit", 0, "shutdown:sleep", "Holdfast", "Announce the shutdown in the API", "delay").Store(&fd)
	if refusal := (dbus.Error{}); errors.As(err, &refusal) && refusal.Name == name+".OperationInProgress" {
		return lock{}, nil // the signal is on its way
	}
	if err != nil {
		return lock{}, fmt.Errorf("ask logind to delay shutdowns: %w", markNoLogind(err))
	}
	return lock{os.NewFile(uintptr(fd), "inhibitor")}, nil
}
