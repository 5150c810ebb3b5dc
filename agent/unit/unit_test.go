// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// The paths of these tests' sockets are too long for macOS.
//go:build linux

package unit_test

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/unit"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/doubles/systembus"
)

// States in which systemd shows a service.
var (
	running        = systembus.State{Load: "loaded", Active: "active", Sub: "running", Result: "success", MainStarted: 10}
	crashed        = failed("signal", 20, 21)
	stoppedCleanly = systembus.State{Load: "loaded", Active: "inactive", Sub: "dead", Result: "success", MainStarted: 10, ActiveExited: 20, MainExited: 21}
	awaitsRestart  = systembus.State{Load: "loaded", Active: "activating", Sub: "auto-restart", Result: "exit-code", MainStarted: 10, MainExited: 20, ActiveExited: 21}
)

// failed returns the state of a failed service whose main process started at 10.
func failed(result string, mainExited, activeExited uint64) systembus.State {
	return systembus.State{Load: "loaded", Active: "failed", Sub: "failed", Result: result, MainStarted: 10, MainExited: mainExited, ActiveExited: activeExited}
}

func changed(s systembus.State, change func(*systembus.State)) systembus.State {
	change(&s)
	return s
}

// kubelet is a fake systemd with one unit.
type kubelet struct {
	before systembus.State
	// after returns the state after a restart.
	after     func() systembus.State
	result    string
	restarted chan string
	release   chan struct{} // nil: restarts end at once
	done      atomic.Bool
}

// newKubelet returns a unit in that state, which runs after a restart.
func newKubelet(before systembus.State) *kubelet {
	return &kubelet{before: before, after: func() systembus.State { return running }, result: "done", restarted: make(chan string, 10)}
}

func (k *kubelet) State(name string) systembus.State {
	switch {
	case name != "kubelet.service":
		return systembus.NotFound()
	case k.done.Load():
		return k.after()
	default:
		return k.before
	}
}

func (k *kubelet) Restart(name string) string {
	k.restarted <- name
	if k.release != nil {
		<-k.release
	}
	k.done.Store(true)
	return k.result
}

func serve(t *testing.T, units systembus.Units) (socket string) {
	t.Helper()
	socket = filepath.Join(t.TempDir(), "bus")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	over := make(chan error)
	go func() { over <- systembus.Serve(l, units) }()
	t.Cleanup(func() {
		_ = l.Close()
		if err := <-over; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
	return socket
}

func newUnit(t *testing.T, name, socket string) unit.Unit {
	t.Helper()
	u, err := unit.New(name, socket)
	if err != nil {
		t.Fatal(err)
	}
	return u.WithoutSettleTime()
}

func TestRestart(t *testing.T) {
	for name, state := range map[string]systembus.State{
		"it hangs":                        running,
		"it crashed":                      crashed,
		"it crashed too often":            failed("start-limit-hit", 20, 21),
		"it waits for its next start":     awaitsRestart,
		"it missed its WatchdogSec":       failed("watchdog", 21, 20),
		"it ran out of memory":            failed("oom-kill", 21, 20),
		"it failed to start":              failed("exit-code", 20, 0),
		"it failed to start after a stop": failed("exit-code", 20, 5),
	} {
		t.Run(name, func(t *testing.T) {
			k := newKubelet(state)
			if done, err := newUnit(t, "kubelet.service", serve(t, k)).Restart(t.Context()); err != nil || !done {
				t.Errorf("done %v, %v", done, err)
			}
			if len(k.restarted) != 1 || <-k.restarted != "kubelet.service" {
				t.Error("want exactly one restart of kubelet.service")
			}
		})
	}
}

func TestRestartRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		state systembus.State
		want  error
	}{
		"a stopped unit":                           {stoppedCleanly, unit.ErrStopped},
		"a stop that timed out":                    {failed("timeout", 21, 20), unit.ErrStopped},
		"a stop that could not kill the process":   {failed("timeout", 0, 20), unit.ErrStopped},
		"a stop during the start that timed out":   {failed("timeout", 21, 0), unit.ErrStopped},
		"a stop at which the process returned 1":   {failed("exit-code", 21, 20), unit.ErrStopped},
		"a stop that somebody sped up with a kill": {failed("signal", 21, 20), unit.ErrStopped},
		"a stop that is under way":                 {changed(running, func(s *systembus.State) { s.Active, s.Sub = "deactivating", "stop-sigterm" }), unit.ErrStopping},
		"a stop that waits for other units":        {changed(running, func(s *systembus.State) { s.StopQueued = true }), unit.ErrStopping},
		"a stop that waits, of a unit that failed": {changed(crashed, func(s *systembus.State) { s.StopQueued = true }), unit.ErrStopping},
		"a masked unit":                            {changed(stoppedCleanly, func(s *systembus.State) { s.Load = "masked" }), unit.ErrMasked},
		"a masked unit that still runs":            {changed(running, func(s *systembus.State) { s.Load = "masked" }), unit.ErrMasked},
		"a unit with a wrong file":                 {changed(crashed, func(s *systembus.State) { s.Load = "bad-setting" }), unit.ErrUnloadable},
		"an unknown unit":                          {systembus.NotFound(), unit.ErrUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKubelet(c.state)
			done, err := newUnit(t, "kubelet.service", serve(t, k)).Restart(t.Context())
			if done || !errors.Is(err, c.want) || !errors.Is(err, wire.ErrFailedPrecondition) {
				t.Errorf("done %v, %v", done, err)
			}
			if len(k.restarted) != 0 {
				t.Error("it was restarted")
			}
		})
	}
}

// systemd reports the job as done in all these cases.
func TestRestartNotDoneUnlessUnitKeepsRunning(t *testing.T) {
	var starts atomic.Uint64
	for name, after := range map[string]func() systembus.State{
		"its program is missing":            func() systembus.State { return failed("exit-code", 20, 21) },
		"it exits without an error":         func() systembus.State { return stoppedCleanly },
		"it exits, and will start again":    func() systembus.State { return awaitsRestart },
		"it exits, and has RemainAfterExit": func() systembus.State { return changed(running, func(s *systembus.State) { s.Sub = "exited" }) },
		"it exits, and has started again": func() systembus.State {
			return changed(running, func(s *systembus.State) { s.MainStarted = starts.Add(1) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKubelet(crashed)
			k.after = after
			done, err := newUnit(t, "kubelet.service", serve(t, k)).Restart(t.Context())
			if done || !errors.Is(err, unit.ErrExited) || !strings.Contains(err.Error(), "journalctl -u kubelet.service") {
				t.Errorf("done %v, %v", done, err)
			}
		})
	}
}

func TestRestartNotDoneWhenContextEndsAfterJob(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	k := newKubelet(crashed)
	k.after = func() systembus.State { leave(); return running }
	if done, err := newUnit(t, "kubelet.service", serve(t, k)).Restart(ctx); done || err != nil {
		t.Errorf("done %v, %v", done, err)
	}
}

func TestRestartReportsFailure(t *testing.T) {
	k := newKubelet(running)
	k.result = "timeout"
	if done, err := newUnit(t, "kubelet.service", serve(t, k)).Restart(t.Context()); done || err == nil || !strings.Contains(err.Error(), "timeout") {
		t.Errorf("done %v, %v", done, err)
	}
}

func TestRestartNotDoneWhenContextEnds(t *testing.T) {
	k := newKubelet(running)
	k.release = make(chan struct{})
	defer close(k.release)
	ctx, leave := context.WithCancel(t.Context())
	go func() {
		<-k.restarted
		leave()
	}()
	if done, err := newUnit(t, "kubelet.service", serve(t, k)).Restart(ctx); done || err != nil {
		t.Errorf("done %v, %v", done, err)
	}
}

func TestRestartFailsWithoutBus(t *testing.T) {
	u := newUnit(t, "kubelet.service", filepath.Join(t.TempDir(), "none"))
	if done, err := u.Restart(t.Context()); done || err == nil || !strings.Contains(err.Error(), "bus at") {
		t.Errorf("done %v, %v", done, err)
	}
}

func TestRestartEndsWithContextOnSilentBus(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "mute")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, leave := context.WithCancel(t.Context())
	go func() {
		if conn, err := l.Accept(); err == nil {
			defer conn.Close()
			_, _ = conn.Read(make([]byte, 1)) // the client has begun to authenticate
			leave()
			<-t.Context().Done()
		}
	}()
	if done, err := newUnit(t, "kubelet.service", socket).Restart(ctx); done || err == nil {
		t.Errorf("done %v, %v", done, err)
	}
}

func TestNewRefusesInvalidNames(t *testing.T) {
	for _, name := range []string{"", "kubelet", "kubelet.target", "a b.service", "../kubelet.service"} {
		if u, err := unit.New(name, unit.Socket); err == nil {
			t.Errorf("name %q was accepted as %s", name, u)
		}
	}
}
