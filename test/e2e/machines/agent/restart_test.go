// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/unit"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Scripts that stand in for the kubelet.
const (
	runs            = "exec sleep infinity"
	ignoresSIGTERM  = "trap '' TERM; " + runs
	failsOnSIGTERM  = "trap 'exit 1' TERM; sleep infinity & wait"
	mainPID         = "systemctl show --value --property=MainPID kubelet"
	stateAndMainPID = "systemctl show --property=ActiveState,MainPID kubelet"
)

// newKubeletHost returns a host whose agent may restart a running unit with that script and these options.
func newKubeletHost(t *testing.T, script, options string) *host {
	t.Helper()
	h := newHost(t)
	h.write("/usr/local/bin/kubelet", "#!/bin/sh\n"+script)
	h.write("/usr/lib/systemd/system/kubelet.service", "[Service]\nExecStart=/usr/local/bin/kubelet\n"+options)
	h.run("systemctl start kubelet")
	h.startAgent("--kubelet-restart=systemd")
	return h
}

func (h *host) restart(ctx context.Context) (wire.RestartAnswer, error) {
	return h.manager.Restart(ctx, agentAddress, wire.RestartRequest{BootID: h.boot, Reason: "a test"})
}

func TestKubeletIsRestarted(t *testing.T) {
	t.Parallel()
	for says, fault := range map[string]string{
		"it runs":       "",
		"it is frozen":  "systemctl kill --signal=STOP kubelet",
		"it was killed": "systemctl kill --signal=KILL kubelet; until systemctl is-failed kubelet; do :; done",
	} {
		t.Run(says, func(t *testing.T) {
			h := newKubeletHost(t, runs, "")
			old := h.run(mainPID)
			h.run(fault)
			if answer, err := h.restart(h.ctx()); err != nil || answer.State != wire.RestartDone {
				t.Errorf("the answer is %+v, %v; want %s", answer, err, wire.RestartDone)
			}
			if now := h.run(mainPID); now == old || now == "0" {
				t.Errorf("the kubelet had the PID %s, and now has %s", old, now)
			}
		})
	}
}

func TestRestartIsRefused(t *testing.T) {
	t.Parallel()
	for says, c := range map[string]struct {
		script, options, before string
		want                    error
	}{
		"it was stopped":         {runs, "", "systemctl stop kubelet", unit.ErrStopped},
		"its stop timed out":     {ignoresSIGTERM, "TimeoutStopSec=1", "systemctl stop kubelet; systemctl is-failed kubelet", unit.ErrStopped},
		"it failed in a stop":    {failsOnSIGTERM, "", "systemctl stop kubelet; systemctl is-failed kubelet", unit.ErrStopped},
		"it is being stopped":    {ignoresSIGTERM, "TimeoutStopSec=infinity", "systemctl stop --no-block kubelet", unit.ErrStopping},
		"its stop has to wait":   {runs, "", "systemd-run --unit=later -p After=kubelet.service -p RemainAfterExit=yes -p ExecStop='sleep infinity' -p TimeoutStopSec=infinity true; systemctl stop --no-block later kubelet; systemctl is-active kubelet", unit.ErrStopping},
		"it is masked":           {runs, "", "systemctl mask --now kubelet", unit.ErrMasked},
		"it is masked, and runs": {runs, "", "systemctl mask kubelet", unit.ErrMasked},
	} {
		t.Run(says, func(t *testing.T) {
			h := newKubeletHost(t, c.script, c.options)
			h.run(c.before)
			before := h.run(stateAndMainPID)
			if _, err := h.restart(h.ctx()); !errors.Is(err, wire.ErrFailedPrecondition) || !strings.Contains(err.Error(), c.want.Error()) {
				t.Errorf("the error is %v, want: %v", err, c.want)
			}
			if after := h.run(stateAndMainPID); after != before {
				t.Errorf("the unit had %q, and now has %q", before, after)
			}
		})
	}
}

func TestRestartIsNotDoneIfTheKubeletExits(t *testing.T) {
	t.Parallel()
	for says, options := range map[string]string{"it stays down": "", "systemd starts it again": "Restart=always"} {
		t.Run(says, func(t *testing.T) {
			h := newKubeletHost(t, runs, options)
			h.run("rm /usr/local/bin/kubelet")
			if answer, err := h.restart(h.ctx()); err == nil || !strings.Contains(err.Error(), unit.ErrExited.Error()) {
				t.Errorf("the answer is %+v, %v; want: %v", answer, err, unit.ErrExited)
			}
		})
	}
}

// A kubelet that hangs may ignore SIGTERM, and systemd then waits for much longer than the manager does.
func TestSlowRestartIsAnsweredAsBegun(t *testing.T) {
	h := newKubeletHost(t, ignoresSIGTERM, "TimeoutStopSec=infinity")
	old := h.run(mainPID)
	ctx, cancel := context.WithTimeout(t.Context(), 4*journal.DefaultCallDeadline) // the guest is slower than a server
	defer cancel()
	if answer, err := h.restart(ctx); err != nil || answer.State != wire.RestartBegun {
		t.Fatalf("the answer is %+v, %v; want %s", answer, err, wire.RestartBegun)
	}
	h.run("kill -KILL " + old)
	h.awaitShell("systemctl is-active kubelet && [ $(" + mainPID + ") != " + old + " ]")
}
