// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/agent/facts"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// mappingsPeriod is how often the agent looks for mounts of RBD images. Until a new pod's mount is in the Lease, Ceph's blocklist
// proves nothing for its host.
const mappingsPeriod = 2 * time.Second

// readMappings puts the host's RBD mappings into all further writes of the Lease, and reports whether the Lease has them already.
// If they cannot be read, the last ones stay: each names its pod, and so says nothing about a later one.
func (a *agent) readMappings() (written bool) {
	all, err := facts.Mappings(a.mounts, facts.SysPath)
	return err != nil || a.certificate.leases.setMappings(wire.FormatMappings(all))
}

// reportMappings has the Lease written whenever it lacks a change of the mappings, until ctx ends.
func (a *agent) reportMappings(ctx context.Context) {
	tick := time.NewTicker(mappingsPeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !a.readMappings() {
			select {
			case a.touch <- struct{}{}:
			default: // a write is requested already
			}
		}
	}
}
