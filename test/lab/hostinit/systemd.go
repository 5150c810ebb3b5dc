// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package hostinit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/agent/unit"
	"github.com/holdfast-dev/holdfast/test/doubles/systembus"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// restartTimeout bounds a restart, which takes as long as the start of a process.
const restartTimeout = 15 * time.Second

// inhibitDelay is the maximum time that inhibitor locks can delay a shutdown. A kubelet that needs more than logind
// allows writes that to /etc/systemd.
const inhibitDelay = 30 * time.Second

// systemd implements the D-Bus interfaces of systemd and logind for the host's services.
type systemd struct {
	*supervisor
	logind *systembus.Logind
}

// Logind implements systembus.Logins.
func (s systemd) Logind() *systembus.Logind { return s.logind }

// listenAsSystemd listens on the path of the system bus. A host without it works, but its kubelet is not told of a
// shutdown, and no agent can restart the kubelet.
func (s *supervisor) listenAsSystemd(logind *systembus.Logind) {
	if err := os.MkdirAll(filepath.Dir(unit.Socket), 0o755); err != nil {
		fmt.Fprintf(os.Stderr, "bus: %v\n", err)
		return
	}
	l, err := listen(unit.Socket)
	if err != nil {
		fmt.Fprintf(os.Stderr, "bus: %v\n", err)
		return
	}
	go func() { fmt.Fprintf(os.Stderr, "bus: %v\n", systembus.Serve(l, systemd{s, logind})) }()
}

// State implements systembus.Units. A killed service has failed, and a stopped one is inactive.
func (s systemd) State(name string) systembus.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, found := s.services[strings.TrimSuffix(name, ".service")]
	if !found {
		return systembus.NotFound()
	}
	// Each start has its own time, and the number of starts serves as the clock.
	state := systembus.State{Load: "loaded", Result: "success", MainStarted: r.starts}
	switch {
	case r.stopped:
		state.Active, state.Sub, state.StopQueued = "deactivating", "stop-sigkill", !r.wanted
	case r.pid > 0:
		state.Active, state.Sub = "active", "running"
	case r.wanted:
		state.Active, state.Sub = "activating", "auto-restart"
	case r.killed:
		state.Active, state.Sub, state.Result = "failed", "failed", "signal"
		state.MainExited, state.ActiveExited = r.starts, r.starts
	default:
		state.Active, state.Sub = "inactive", "dead"
	}
	return state
}

// Restart implements systembus.Units.
func (s systemd) Restart(name string) (result string) {
	name = strings.TrimSuffix(name, ".service")
	ctx, cancel := context.WithTimeout(context.Background(), restartTimeout)
	defer cancel()
	for _, step := range []struct {
		do      func(string) error
		running bool
	}{{s.stop, false}, {s.start, true}} {
		err := step.do(name)
		if err == nil {
			err = await.Until(ctx, name, func() (bool, error) { return s.status()[name].Running == step.running, nil })
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "restart %s: %v\n", name, err)
			return "failed"
		}
	}
	return "done"
}
