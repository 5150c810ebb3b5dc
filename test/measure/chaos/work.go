// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/chaos/draw"
)

// rebootTime is longer than the silence after which Holdfast fences a node.
const rebootTime = 40 * time.Second

// work does the case's everyday work, and waits until everything is healthy again. It must cost no host its power.
func (p *runner) work(ctx context.Context, r *row) error {
	began := mono.Nanoseconds()
	if err := p.do(ctx, r.routine.Work); err != nil {
		return errors.Join(errUnhealthy, err)
	}
	for _, h := range p.cluster.Lab.Hosts() {
		losses, err := p.cluster.PowerLosses(h.Name(), began)
		if err != nil {
			return err
		}
		if losses > 0 {
			r.fail("%s was switched off during the work", h.Name())
		}
		if err := h.PowerOn(ctx); err != nil {
			return err
		}
	}
	return p.awaitHealthy(ctx)
}

func (p *runner) do(ctx context.Context, work draw.Work) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	switch work {
	case draw.NoWork:
		return nil
	case draw.Rollout:
		return p.kubectl(ctx, []string{"rollout", "restart", "-n", cluster.Namespace, ledger.Workload()},
			[]string{"rollout", "status", "-n", cluster.Namespace, ledger.Workload()})
	case draw.ScaleDown:
		return errors.Join(p.cluster.SetReplicas(ctx, 0), p.cluster.SetReplicas(ctx, 1))
	case draw.ScaleUp:
		return p.scaleUp(ctx)
	}
	host, err := p.leaveManagers(ctx)
	if err != nil {
		return err
	}
	if work == draw.Reboot {
		return reboot(ctx, host)
	}
	err = p.kubectl(ctx, []string{"drain", host.Name(), "--ignore-daemonsets"})
	if err == nil && work == draw.DrainedReboot {
		err = reboot(ctx, host)
	}
	return errors.Join(err, p.kubectl(ctx, []string{"uncordon", host.Name()}))
}

// scaleUp adds a second member for a while. The first one's client pauses, because it could not check lines that the
// second acknowledges.
func (p *runner) scaleUp(ctx context.Context) error {
	client, err := p.cluster.Lab.Process("client-" + ledger.Name)
	if err != nil {
		return err
	}
	if err := client.Stop(ctx); err != nil {
		return err
	}
	return errors.Join(p.cluster.SetReplicas(ctx, 2), p.cluster.SetReplicas(ctx, 1), client.Continue(context.WithoutCancel(ctx)))
}

// leaveManagers moves the ledger if it shares its host with a manager, and returns its host.
func (p *runner) leaveManagers(ctx context.Context) (*lab.Host, error) {
	pod, err := p.cluster.CurrentPod(ctx)
	if err != nil {
		return nil, err
	}
	name := pod.Spec.NodeName
	if p.managers.runOn(name) {
		name = p.managers.hostsWithout(p.cluster.Lab.Hosts())[0]
	}
	if _, err := p.cluster.MoveApps(ctx, name, p.cluster.App); err != nil {
		return nil, err
	}
	return p.cluster.Lab.Host(name)
}

// reboot reboots the host in order, and waits until its Node is Ready. If it is switched off meanwhile, that is for the
// caller to find.
func reboot(ctx context.Context, host *lab.Host) error {
	err := host.SetBootTime(rebootTime)
	if err == nil {
		err = host.Reboot(ctx)
	}
	if err == nil {
		err = host.WaitReady(ctx)
	}
	if !host.Powered() {
		err = nil
	}
	return errors.Join(err, host.SetBootTime(0))
}

// kubectl runs commands until one fails.
func (p *runner) kubectl(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		if _, err := p.cluster.Kubectl(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}
