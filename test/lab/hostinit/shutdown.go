// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package hostinit

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// stopTimeout is the time that processes get to end after the shutdown has begun.
const stopTimeout = 5 * time.Second

// Actions after a shutdown, by logind's names.
const (
	PowerOff = "poweroff"
	Reboot   = "reboot"
)

// shutDown starts an orderly shutdown, after which PID 1 exits.
func (h *host) shutDown(action string) error {
	switch {
	case action != PowerOff && action != Reboot:
		return fmt.Errorf("unknown action %q; actions are %s and %s", action, PowerOff, Reboot)
	case os.Getpid() != 1:
		return errors.New("only PID 1 of a host can end all other processes")
	case !h.shuttingDown.CompareAndSwap(false, true):
		return errors.New("the host is shutting down already")
	}
	go func() {
		for _, who := range h.logind.PrepareForShutdown(action) {
			fmt.Fprintf(os.Stderr, "shutdown: %s still held its lock after %s\n", who, inhibitDelay)
		}
		h.supervisor.endAll()
		if action == Reboot {
			if err := os.WriteFile(h.config.RebootFile, nil, 0o644); err != nil {
				fmt.Fprintf(os.Stderr, "reboot: %v\n", err)
			}
		}
		os.Exit(0) // the kernel kills the remaining processes
	}()
	return nil
}

// endAll sends SIGTERM to every process of the host, and returns when all have ended or the time is over. No service is
// restarted.
func (s *supervisor) endAll() {
	s.mu.Lock()
	for _, r := range s.services {
		r.wanted = false
	}
	s.mu.Unlock()
	over := time.Now().Add(stopTimeout)
	for err := syscall.Kill(-1, syscall.SIGTERM); err == nil && time.Now().Before(over); err = syscall.Kill(-1, 0) {
		time.Sleep(20 * time.Millisecond)
	}
}
