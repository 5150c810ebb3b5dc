// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// shutdownTimeout is longer than inhibitor locks and processes can take together.
const shutdownTimeout = time.Minute

// ShutDown shuts the host down in order: logind announces it and waits for the inhibitor locks, every process ends, and
// the power goes off. It returns when no process of the host exists. It does nothing if the host has no power. Undo:
// PowerOn.
func (h *Host) ShutDown(ctx context.Context) error {
	if !h.Powered() {
		return nil
	}
	return h.lab.faults().Apply(h.record(faultShutdown), func() error {
		if err := h.shutDownInit(ctx, hostinit.PowerOff); err != nil {
			return err
		}
		return h.locked(ctx, func(ctx context.Context) error {
			if h.Powered() { // the host was switched on meanwhile
				return nil
			}
			return h.powerOff(ctx)
		})
	})
}

// ShutDownUntold is ShutDown of a host whose kubelet has no shutdownGracePeriod, which is Kubernetes' default. The kubelet
// ends first, so the API learns nothing of the shutdown, or of the end of the containers.
func (h *Host) ShutDownUntold(ctx context.Context) error {
	if !h.Powered() {
		return nil
	}
	if err := h.switchService(ctx, hostinit.Kubelet, false); err != nil {
		return err
	}
	return h.ShutDown(ctx)
}

// Reboot shuts the host down in order and boots it again. It returns when the new boot begins. WaitReady waits for its
// Node.
func (h *Host) Reboot(ctx context.Context) error {
	if !h.Powered() {
		return h.offError()
	}
	return h.lab.faults().Apply(h.record(faultReboot), func() error {
		if err := h.shutDownInit(ctx, hostinit.Reboot); err != nil {
			return err
		}
		return h.restart(ctx)
	})
}

// Reset reboots the host without a shutdown, like a reset button, a kernel panic or `reboot -f`. It returns when the
// new boot begins.
func (h *Host) Reset(ctx context.Context) error {
	if !h.Powered() {
		return h.offError()
	}
	return h.lab.faults().Apply(h.record(faultReset), func() error {
		if err := os.WriteFile(h.rebootFile(), nil, 0o644); err != nil {
			return err
		}
		return h.restart(ctx)
	})
}

// shutDownInit asks PID 1 to shut the host down, and waits for its end. Other commands can switch the host off
// meanwhile.
func (h *Host) shutDownInit(ctx context.Context, action string) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	id, err := h.init()
	if err != nil {
		return err
	}
	if _, err := h.ask(ctx, hostinit.Request{Op: "shut-down", Action: action}); err != nil {
		return err
	}
	if err := id.Wait(ctx); err != nil {
		return fmt.Errorf("%s does not shut down: %w", h.entry.Name, err)
	}
	return nil
}

// restart boots a rebooting host, unless it was switched off or on meanwhile.
func (h *Host) restart(ctx context.Context) error {
	return h.locked(ctx, func(ctx context.Context) error {
		switch {
		case h.isRebooting():
			if err := h.cutPower(ctx); err != nil {
				return err
			}
			return h.powerOn(ctx)
		case h.Powered():
			return nil
		default:
			return fmt.Errorf("%s was switched off while it rebooted: %w", h.entry.Name, h.offError())
		}
	})
}

// rebootFile returns the path of a file that exists between the end of one boot and the start of the next during a
// reboot.
func (h *Host) rebootFile() string { return h.path("reboots") }

func (h *Host) isRebooting() bool {
	_, err := os.Stat(h.rebootFile())
	return err == nil
}

// endReboot removes the file once the host is off or runs.
func (h *Host) endReboot() error {
	if err := os.Remove(h.rebootFile()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
