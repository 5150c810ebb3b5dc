// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"path"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/lab/process"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// reportsWithin is how long after the last successor is ready the manager's CPU time still counts, for the statuses that have waited.
const reportsWithin = 10 * time.Second

// releaseCost is what the failover of a full node has cost the leader.
type releaseCost struct {
	// readings and requests are counted from the first old pod that is gone to the last. A reading lists the pods of the node.
	readings, requests int
	// cpu is counted from the fault.
	cpu time.Duration
}

// costMeter has the state before a fault.
type costMeter struct {
	lab    *lab.Lab
	host   string
	user   string
	leader process.ID
	at     int64
	cpu    time.Duration
}

func (b *fullBench) startMeter(ctx context.Context, host string) (m costMeter, err error) {
	leader, err := b.cluster.Leader(ctx)
	if err != nil {
		return m, err
	}
	m = costMeter{lab: b.cluster.Lab, host: host, user: "system:serviceaccount:" + leader.Namespace + ":" + leader.Spec.ServiceAccountName}
	if m.leader, err = b.cluster.ProcessOf(leader, "manager"); err != nil {
		return m, err
	}
	m.cpu, err = cpuOf(m.leader)
	m.at = mono.Nanoseconds()
	return m, err
}

func (m costMeter) read(ctx context.Context, moved moves) (cost releaseCost, err error) {
	if err := wait(ctx, reportsWithin); err != nil {
		return cost, err
	}
	now, err := cpuOf(m.leader)
	if err != nil {
		return cost, err
	}
	sent, err := m.lab.Requests(events.Query{Since: m.at + int64(moved[0]), Until: m.at + int64(moved[1]), User: m.user})
	cost = releaseCost{requests: len(sent), cpu: now - m.cpu}
	byKind := map[string]int{}
	for _, r := range sent {
		byKind[r.Verb+" "+path.Join(r.Resource, r.Subresource)]++
		if r.Verb == "list" && r.Resource == "pods" && strings.Contains(r.URI, "spec.nodeName%3D"+m.host) {
			cost.readings++
		}
	}
	campaign.Logf("requests during the release: %v", byKind)
	return cost, err
}
