// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// maxBootTime is longer than any server takes.
const maxBootTime = time.Hour

// SetBootTime sets the time from power on to a running PID 1, from the next boot on. It applies however the host is
// switched on. Zero is the default: the host boots at once.
func (h *Host) SetBootTime(d time.Duration) error {
	if d < 0 || d > maxBootTime {
		return fmt.Errorf("boot time %s of %s: use 0s to %s", d, h.entry.Name, maxBootTime)
	}
	return writeFile(h.path("boot-time"), []byte(d.String()+"\n"))
}

// bootTime returns the time that SetBootTime has set.
func (h *Host) bootTime() (time.Duration, error) {
	text, err := os.ReadFile(h.path("boot-time"))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(strings.TrimSpace(string(text)))
}

// Boot does the work of the host's firmware and boot loader. The calling process becomes its PID 1, see hostinit.Run,
// and still has the machine's mounts.
func (h *Host) Boot() error {
	wait, err := h.bootTime()
	if err != nil {
		return err
	}
	time.Sleep(wait)
	// The link comes after the boot time: a machine does not answer, not even to a ping, while its firmware starts.
	if err := h.SetLink(true); err != nil {
		return err
	}
	return hostinit.Run(h.path("init.json"))
}

// booting reports whether the host has power and its PID 1 does not answer yet.
func (h *Host) booting() bool {
	_, err := os.Stat(h.socket()) // PID 1 creates it
	return h.Powered() && !h.entry.Guest && errors.Is(err, os.ErrNotExist)
}

// initError says why a host with power takes no commands by way of its PID 1, if it does not.
func (h *Host) initError() error {
	if h.entry.Guest {
		return fmt.Errorf("%s is a virtual machine, whose PID 1 is systemd: run the command through Host.Guest", h.entry.Name)
	}
	if !h.booting() {
		return nil
	}
	return fmt.Errorf("%s is booting: try again when its PID 1 runs", h.entry.Name)
}

// awaitBoot waits until PID 1 of a host that was switched on answers.
func (h *Host) awaitBoot(ctx context.Context) error {
	if h.entry.Guest {
		return h.awaitGuestBoot(ctx)
	}
	wait, err := h.bootTime()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, wait+powerTimeout)
	defer cancel()
	return await.Until(ctx, h.entry.Name+" to boot", func() (bool, error) {
		if !h.Powered() {
			return false, fmt.Errorf("%s lost its power while booting:\n%s", h.entry.Name, tail(h.lab.logPath(h.entry.Name)))
		}
		return !h.booting(), nil
	})
}
