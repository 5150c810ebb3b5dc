// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
	"github.com/holdfast-dev/holdfast/test/lab/process"
	"github.com/holdfast-dev/holdfast/test/measure/chaos/draw"
)

// activeFaults are the faults that are not undone yet.
type activeFaults struct {
	cluster *cluster.Cluster
	host    *lab.Host
	pod     *corev1.Pod
	stopped []process.ID
}

// apply applies the faults. The device comes first, so that it gives no true reading after the others.
func (x *activeFaults) apply(ctx context.Context, f draw.Faults) error {
	err := x.host.SetBMCMode(ctx, f.Device)
	if f.App { // before the storage is cut: a process that waits for its volume does not stop
		err = errors.Join(err, x.stop(ctx, x.pod, "ledger"))
	}
	if f.Storage {
		err = errors.Join(err, x.host.Cut(ctx, fault.Storage, fault.Both))
	}
	for plane, direction := range map[fault.NetworkPath]fault.Direction{fault.API: f.API, fault.Peers: f.Peers} {
		if direction != 0 {
			err = errors.Join(err, x.host.Cut(ctx, plane, direction))
		}
	}
	for _, entry := range []struct {
		selected bool
		apply    func(context.Context) error
	}{
		{f.Agent, x.stopAgent},
		{f.Kubelet, x.host.KillKubelet},
		{f.Runtime, x.stopRuntime},
		{f.Host == draw.PowerLost, x.host.PowerOff},
		{f.Host == draw.HangUserspace, func(ctx context.Context) error { return x.host.Hang(ctx, lab.HangUserspace) }},
		{f.Host == draw.HangDead, func(ctx context.Context) error { return x.host.Hang(ctx, lab.HangDead) }},
	} {
		if entry.selected {
			err = errors.Join(err, entry.apply(ctx))
		}
	}
	return err
}

func (x *activeFaults) stop(ctx context.Context, pod *corev1.Pod, command string) error {
	id, err := x.cluster.ProcessOf(pod, command)
	if err != nil {
		return err
	}
	x.stopped = append(x.stopped, id)
	return id.Stop(ctx)
}

func (x *activeFaults) stopAgent(ctx context.Context) error {
	pod, err := x.cluster.AgentPod(ctx, x.host.Name())
	if err != nil {
		return err
	}
	return x.stop(ctx, pod, "witness")
}

func (x *activeFaults) stopRuntime(ctx context.Context) error {
	pid, err := x.host.ServicePID(ctx, hostinit.Runtime)
	if err != nil {
		return err
	}
	id, err := process.Find(pid)
	if err != nil {
		return err
	}
	x.stopped = append(x.stopped, id)
	return id.Stop(ctx)
}

// healAll undoes every fault. Processes that ended with their host need nothing.
func (x *activeFaults) healAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), waitTimeout)
	defer cancel()
	h := x.host
	err := errors.Join(h.SetBMCMode(ctx, bmc.Clear), h.Heal(ctx, fault.All, fault.Both), h.EndHang(ctx))
	for _, id := range x.stopped {
		if !id.Alive() {
			continue
		}
		if wrong := id.Continue(ctx); id.Alive() {
			err = errors.Join(err, wrong)
		}
	}
	return errors.Join(err, x.ensureRunning(ctx))
}

// ensureRunning waits until the host runs with its kubelet. Holdfast may have sent Off while the device ignored it, and
// may repeat it. If the host is switched off meanwhile, this starts again.
func (x *activeFaults) ensureRunning(ctx context.Context) error {
	again := time.NewTicker(time.Second)
	defer again.Stop()
	for {
		var err error
		if !x.host.Powered() {
			err = x.host.PowerOn(ctx)
		}
		if err == nil {
			err = x.host.StartKubelet(ctx)
		}
		if err == nil {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("%s does not come up: %w", x.host.Name(), errors.Join(ctx.Err(), err))
		}
	}
}
