// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// HostClient is a client on a host. It uses the Service's address, so the host's proxy selects the endpoint, and not
// the test's watch of the API.
type HostClient struct {
	acks    string
	process process.ID
}

// StartHostClient starts a client of the app on a host, which writes until Stop.
func (a *App) StartHostClient(ctx context.Context, seat ClientSpec) (*HostClient, error) {
	path, err := a.pathOf(ctx, seat)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(a.cluster.Lab.StateDir(), "stage", a.Name)
	endpoints, name := filepath.Join(dir, "inside-"+seat.Host), "client-"+a.Name+"-"+seat.Host
	if err := os.WriteFile(endpoints, []byte(path.service+"\n"), 0o644); err != nil {
		return nil, err
	}
	i := &HostClient{acks: filepath.Join(dir, "acks-"+seat.Host+".jsonl")}
	i.process, err = a.cluster.Lab.Spawn(ctx, lab.Process{Name: name, NetNS: path.netNS, Cgroup: path.host.ClientCgroup(),
		Args: []string{a.cluster.programs.client, "--endpoints-file", endpoints, "--out", i.acks, "--interval", "50ms"}})
	return i, err
}

// Stop ends the client.
func (i *HostClient) Stop(ctx context.Context) error { return i.process.Kill(ctx) }

// AwaitServed waits for an acknowledgement later than now.
func (i *HostClient) AwaitServed(ctx context.Context) error {
	if err := awaitAck(ctx, i.acks); err != nil {
		return fmt.Errorf("waiting for an acknowledgement in %s: %w", i.acks, err)
	}
	return nil
}

// LongestPause returns the longest time without an acknowledgement in a period, its ends included.
func (i *HostClient) LongestPause(since, until int64) (time.Duration, error) {
	acks, err := acksFrom(i.acks, 0, since)
	if err != nil {
		return 0, err
	}
	last, pause := since, int64(0)
	for _, a := range acks {
		if a.Mono > until {
			break
		}
		pause, last = max(pause, a.Mono-last), a.Mono
	}
	if last == since {
		return 0, fmt.Errorf("no acknowledgement in the period: %s", i.acks)
	}
	return time.Duration(max(pause, until-last)), nil
}
