// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// KillRuntime kills the host's containerd with SIGKILL, and prevents its restart. Containers keep running. It is
// idempotent. Undo: StartRuntime.
func (h *Host) KillRuntime(ctx context.Context) error {
	return h.lab.faults().Apply(h.record(faultRuntime), func() error { return h.switchService(ctx, hostinit.Runtime, false) })
}

// StartRuntime starts containerd after KillRuntime. It is idempotent.
func (h *Host) StartRuntime(ctx context.Context) error {
	return h.lab.faults().Undo(h.record(faultRuntime), func() error { return h.switchService(ctx, hostinit.Runtime, true) })
}

// HangRuntime stops the host's containerd with SIGSTOP, so that calls to it hang. Containers keep running. It is
// idempotent. Undo: ThawRuntime.
func (h *Host) HangRuntime(ctx context.Context) error {
	id, err := h.runtime(ctx)
	if err != nil {
		return err
	}
	return h.lab.faults().Apply(h.record(faultRuntimeHang), func() error { return id.Stop(ctx) })
}

// ThawRuntime undoes HangRuntime. It is idempotent.
func (h *Host) ThawRuntime(ctx context.Context) error {
	id, err := h.runtime(ctx)
	if err != nil {
		return err
	}
	return h.lab.faults().Undo(h.record(faultRuntimeHang), func() error { return id.Continue(ctx) })
}

func (h *Host) runtime(ctx context.Context) (process.ID, error) {
	if !h.Powered() {
		return process.ID{}, h.offError()
	}
	pid, err := h.ServicePID(ctx, hostinit.Runtime)
	if err != nil {
		return process.ID{}, err
	}
	return process.Find(pid)
}

// KillContainers kills the processes of all pods on the host with SIGKILL, and returns when they have ended. A kubelet
// that runs, and whose runtime works, starts them again.
func (h *Host) KillContainers(ctx context.Context) error {
	if _, err := h.InitPID(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, powerTimeout)
	defer cancel()
	return h.lab.faults().Apply(h.record(faultContainers), func() error {
		for _, pid := range h.lab.cgroups.Pids(filepath.Join(h.cgroupName(), "kubepods")) {
			id, err := process.Find(pid)
			if err != nil {
				continue // it has ended
			}
			if err := id.Kill(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
