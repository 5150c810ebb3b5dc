// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// This test starts Debian's fence_redfish.
//go:build servers

package agents_test

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/agents/runner"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/test/lab/redfish/redfishtest"
)

const (
	debianAgents = "/usr/sbin"
	waitLimit    = time.Second
)

// debian returns the driver with Debian's fence agents, and one Secret.
func debian(secret map[string]string) agents.Driver {
	return agents.New(&runner.Runner{Dir: debianAgents, Secrets: func(context.Context, string) (map[string]string, error) { return maps.Clone(secret), nil }}).WithPause(100 * time.Millisecond)
}

// byFenceRedfish returns the machine as fence_redfish is told of it.
func byFenceRedfish(m *redfishtest.Machine) fencing.Target {
	t := m.Target()
	t.Identity, t.Credentials, t.Secret = "", fencing.Credentials{}, "bmc"
	t.Options = map[string]string{"agent": "fence_redfish", "ssl_insecure": "1", "systems_uri": "/redfish/v1/Systems/System.Embedded.1", "power_timeout": "2"}
	return t
}

func TestConformanceOfFenceRedfish(t *testing.T) {
	a, b := redfishtest.New(t, "00112233-4455-4677-8899-aabbccddeeff", 4*waitLimit), redfishtest.New(t, "6f1f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5", 4*waitLimit)
	conformance.Run(t, conformance.Rig{Driver: debian(map[string]string{"username": redfishtest.User, "password": redfishtest.Password}), WaitLimit: waitLimit, FenceAgent: true,
		Hosts: []conformance.Host{{Target: byFenceRedfish(a), Truth: a}, {Target: byFenceRedfish(b), Truth: b}}})
}
