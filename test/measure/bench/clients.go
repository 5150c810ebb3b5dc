// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
)

// connectionTimeout is how long connections may take to end once the application writes on another host.
const connectionTimeout = 10 * time.Second

// connect opens connections to the application for the kinds with agents, which reset them. The clients run in a pod
// and on the network of another host.
func (b *bench) connect(ctx context.Context, p *runningCase) error {
	if !p.Kind.HasAgents() {
		return nil
	}
	leader, err := b.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	for _, seat := range b.cluster.ReachableClients(leader.Spec.NodeName) { // hosts with a manager are never lost
		c, err := p.app.Connect(ctx, seat)
		if err != nil {
			p.closeClients()
			return err
		}
		p.clients = append(p.clients, c)
	}
	return nil
}

// closeClients closes the clients' connections.
func (p *runningCase) closeClients() {
	for _, c := range p.clients {
		_ = c.Close() // the result is recorded, or no longer needed
	}
}

// markClients records when the endpoint was removed and when the connections ended. It waits for connections that are
// still open.
func (p *runningCase) markClients(ctx context.Context, row figures.Row) {
	if p.app == nil {
		return
	}
	lost := p.pod.Status.PodIP + ":"
	for _, c := range p.app.Endpoints.Changes() {
		if c.Mono > p.t0.Mono && !slices.ContainsFunc(c.Ready, func(e string) bool { return strings.HasPrefix(e, lost) }) {
			row.Marks[figures.EndpointOut] = time.Duration(c.Mono - p.t0.Mono)
			break
		}
	}
	soon, cancel := context.WithTimeout(ctx, connectionTimeout)
	defer cancel()
	for _, c := range p.clients {
		at, _, err := c.AwaitEnd(soon)
		if err == nil && at.Mono >= p.t0.Mono { // otherwise the connection is still open, or ended before the fault
			row.Marks[connectionMark(c.ClientSpec)] = time.Duration(at.Mono - p.t0.Mono)
		}
	}
}

// connectionMark returns the mark for a client's kind.
func connectionMark(s cluster.ClientSpec) figures.Mark {
	where, what := "host", "reads"
	if s.InPod {
		where = "pod"
	}
	if s.Writes {
		what = "writes"
	}
	return figures.Mark(fmt.Sprintf("%s_%s_end", where, what))
}
