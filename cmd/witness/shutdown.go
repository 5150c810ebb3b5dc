// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/agent/logind"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// announceShutdowns writes each shutdown of the host into the agent's Lease until ctx ends, if the agent is configured
// for it.
func (a *agent) announceShutdowns(ctx context.Context, heard func(wire.Health)) {
	if a.announce {
		logind.Listen(ctx, logind.Config{Socket: a.bus, OnChange: onShutdown(a.shutdowns), OnStatus: heard, Log: a.log.WithName("logind")})
	}
}

// onShutdown returns a function that passes a shutdown to the Lease. It returns once the API has taken it, or with an
// error when ctx ends. The write is retried even after that.
func onShutdown(shutdowns chan<- lease.Shutdown) func(context.Context, logind.State) error {
	return func(ctx context.Context, s logind.State) error {
		news := lease.Shutdown{Down: s.Down, Sleeps: s.Sleeps, Delay: s.Delay, Written: make(chan struct{})}
		select {
		case shutdowns <- news:
		case <-ctx.Done():
			return errors.New("the agent is still writing its Lease")
		}
		select {
		case <-news.Written:
			return nil
		case <-ctx.Done():
			return errors.New("the API server has not taken the agent's Lease")
		}
	}
}
