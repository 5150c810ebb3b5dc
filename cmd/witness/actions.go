// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/facts"
	"github.com/holdfast-dev/holdfast/agent/logind"
	"github.com/holdfast-dev/holdfast/agent/reset"
	"github.com/holdfast-dev/holdfast/agent/unit"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// connections resets the connections of this host and its pods.
type connections struct {
	*reset.Table
	runtime *facts.Runtime
}

// LocalAddresses implements api.Connections.
func (c connections) LocalAddresses(ctx context.Context) ([]netip.Addr, error) {
	own, err := reset.HostAddresses()
	if err != nil {
		return nil, err
	}
	pods, err := c.runtime.PodAddresses(ctx)
	return append(own, pods...), err
}

// checkTimeout bounds the checks of the host when the agent starts.
const checkTimeout = 2 * time.Second

// checkAgainAfter is the interval of checks while systemd does not answer.
const checkAgainAfter = 30 * time.Second

// capabilities are the actions that the agent is configured for and that its host supports.
type capabilities struct {
	api.Actions
	// unavailable lists the actions that the agent is configured for and that the host does not support, each with the
	// remedy. The agent works without them.
	unavailable []string
	// unit is Actions.Kubelet, or nil. unitUnknown is true if systemd has not answered yet.
	unit        *unit.Kubelet
	unitUnknown bool
	// cleanup removes the agent's nftables table and closes the watchdog.
	cleanup func() error
}

// detectCapabilities checks what the host supports. It fails only if an option is wrong.
func (o options) detectCapabilities(ctx context.Context, runtime *facts.Runtime, log logr.Logger) (capabilities, error) {
	e := capabilities{cleanup: func() error { return nil }}
	ctx, over := context.WithTimeout(ctx, checkTimeout)
	defer over()
	switch socket, err := runtime.Find(ctx); {
	case errors.Is(err, facts.ErrNoRuntime):
		e.addUnavailable(log, fmt.Errorf("%w; name its socket in spec.witness.runtimeSocket of the GuardConfig", err))
	case err != nil: // Find is called again later
		log.Error(err, "The kubelet's container runtime is not found yet; the agent looks for it again")
	default:
		log.Info("Found the container runtime", "socket", socket)
	}
	kubelet, err := o.kubeletUnit()
	if err != nil {
		return capabilities{}, fmt.Errorf("--kubelet-restart: %w", err)
	}
	if kubelet != nil {
		e.Kubelet, e.unit = kubelet, kubelet
		switch err := kubelet.Check(ctx); {
		case isLasting(err):
			e.addUnavailable(log, fmt.Errorf("its kubelet is not restarted: %w", err))
		case err != nil:
			e.unitUnknown = true
			log.Error(err, "The unit that runs the kubelet is not found yet; the agent looks for it again")
		default:
			log.Info("Found the unit that runs the kubelet", "unit", kubelet.String())
		}
	}
	if o.announce {
		e.Host = logind.Host{Socket: o.bus, Mounts: o.mounts}
	}
	if o.resetConnections {
		e.enableResets(reset.Open, runtime, log)
	}
	return e, nil
}

// isLasting reports whether an error of the kubelet's unit stays until somebody acts. A stop may be part of a restart.
func isLasting(err error) bool {
	return errors.Is(err, wire.ErrFailedPrecondition) && !errors.Is(err, unit.ErrStopping)
}

// reportUnit reports whether a restart of the kubelet's unit starts the container runtime, as soon as systemd has answered.
func (e *capabilities) reportUnit(ctx context.Context, startsRuntime func(bool)) {
	if e.unit == nil {
		return
	}
	for unknown := e.unitUnknown; unknown; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(checkAgainAfter):
		}
		check, over := context.WithTimeout(ctx, checkTimeout)
		err := e.unit.Check(check)
		over()
		unknown = err != nil && !isLasting(err)
	}
	startsRuntime(e.unit.StartsRuntime())
}

// enableResets enables resets of connections, if the host's kernel supports them.
func (e *capabilities) enableResets(open func() (*reset.Table, error), runtime *facts.Runtime, log logr.Logger) {
	table, err := open()
	if err != nil {
		e.ConnectionsErr = fmt.Errorf("connections are neither reset nor recycled: %w; load the kernel module nf_tables there and delete the agent's pod, "+
			"or set spec.witness.resetConnections of the GuardConfig to false if no host has it", err)
		e.addUnavailable(log, e.ConnectionsErr)
		return
	}
	ours := connections{table, runtime}
	e.Connections, e.Recycling, e.cleanup = ours, ours, table.Close
}

func (e *capabilities) addUnavailable(log logr.Logger, why error) {
	log.Info("This host does not support an action that the agent is configured for; the agent works without it", "why", why.Error())
	e.unavailable = append(e.unavailable, why.Error())
}

// kubeletUnit parses --kubelet-restart: "systemd" or "systemd:UNIT". It returns nil if the option is empty.
func (o options) kubeletUnit() (*unit.Kubelet, error) {
	if o.kubeletRestart == "" {
		return nil, nil
	}
	by, name, named := strings.Cut(o.kubeletRestart, ":")
	if by != "systemd" {
		return nil, fmt.Errorf("%q is not supported; give systemd, or systemd:UNIT such as systemd:kubelet.service", o.kubeletRestart)
	}
	if !named {
		name = "kubelet.service"
	}
	u, err := unit.New(name, o.bus)
	if err != nil {
		return nil, err
	}
	return unit.NewKubelet(u), nil
}
