// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing/agents"
)

// liar is a fence agent that says off of a machine that runs.
type liar struct{}

func (liar) Run(_ context.Context, c agents.Call) (agents.Result, error) {
	if c.Action == agents.ActionStatus {
		return agents.Result{Exit: 2, Output: "Status: OFF\n"}, nil
	}
	return agents.Result{Output: "Success: Already OFF\n"}, nil
}

// TestLyingFenceAgentReleasesNothing: each of these agents reports off when it does not know. The host hangs with its
// power on, and may write.
func TestLyingFenceAgentReleasesNothing(t *testing.T) {
	t.Parallel()
	for agent, when := range map[string]string{
		"fence_virsh":       "virsh is missing",
		"fence_pve":         "the machine is hibernated",
		"fence_vmware_rest": "the machine is suspended",
		"fence_apc_snmp":    "the outlet is neither on nor off",
		"fence_ilo5_ssh":    "the device does not say enabled",
	} {
		t.Run(agent+" when "+when, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			w.fenceAgent = liar{}
			w.editProfile(func(m *v1alpha1.FencingMethod) {
				m.IPMI, m.TimeoutSeconds, m.SettleSeconds = nil, 20, 20
				m.Device = &v1alpha1.DeviceMethod{Driver: agents.Name, Options: map[string]string{"agent": agent, "plug": "7"},
					Hosts: []v1alpha1.HostDevice{{NodeName: w.nodeName("a"), Address: "pdu", IdentityCheck: v1alpha1.IdentityCheckAddressOnly}}}
			})
			l := w.startManager()
			l.observeHealthy()
			w.hangHost()
			l.waitFor("status says why the device is not believed", w.blockedBecause("has never read On"))
			l.expectFor(time.Minute, "no proof and no release", func() bool { return isHeld(w.originalPod()) && w.incident().Status.Proof == nil })
		})
	}
}
