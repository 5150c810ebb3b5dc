// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario_test

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// The stories in networks.txt show single cases. These tests cross the networks with the ways in which a host is lost.

// networks answer in the place of a dead host. always is what holds from the start, and later follows the loss.
var networks = []struct{ name, always, later string }{
	{name: "flat"},
	{name: "rejects port 10250", always: "firewall rejects port 10250"},
	{name: "rejects the agents' port", always: "firewall rejects the agents' port between hosts"},
	{name: "routed", always: "router has no route to dead hosts"},
	{name: "a node inherits", later: "another node takes the host's address"},
	{name: "a new node inherits", later: "a new node takes the host's address"},
	{name: "a pod inherits", later: "a pod takes the host's address"},
}

func TestDeadHostFailsOverOnEveryNetwork(t *testing.T) {
	const ipmi = "app db-0; device ipmi"
	losses := []struct{ name, cluster, loss, lasts, proof string }{
		{name: "no power for 3s", cluster: ipmi, loss: "host loses power", lasts: "3s"},
		{name: "no power for 7s", cluster: ipmi, loss: "host loses power", lasts: "7s"},
		{name: "no power for 15s", cluster: ipmi, loss: "host loses power", lasts: "15s"},
		{name: "hang", cluster: ipmi, loss: "host hangs", lasts: "10s"},
		{"attested", ipmi + "; policy minimumProof=Attested", "host goes dark", "1m", "human attests the death of boot b1 for 1h"},
		{name: "instance terminated", cluster: "app db-0; host is an instance of aws", loss: "machine is destroyed", lasts: "40s"},
		{name: "file share on Azure", cluster: "app db-0 on driver file.csi.example.org; host is an instance of azure", loss: "machine is destroyed", lasts: "3m"},
	}
	for _, n := range networks {
		for _, l := range losses {
			for _, agents := range []string{"", "3 witnesses watch"} {
				name := n.name + "/" + l.name + "/" + agents
				if seed.LeftOutIfShort(name) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					wantMove(t, l.cluster, agents, n.always, "at 0s "+l.loss, "run "+l.lasts, "----", "", n.later, l.proof)
				})
			}
		}
	}
}

func TestWatchdogProvesLossOnEveryNetwork(t *testing.T) {
	const cluster = "policy minimumProof=SelfFenced; 3 witnesses watch; host has a watchdog that is no longer fed after 20s and resets after 10s"
	for _, n := range networks {
		t.Run(n.name, func(t *testing.T) {
			wantMove(t, cluster, "app db-0", n.always, "at 0s host goes dark", "run 5s", "----", "", n.later)
		})
	}
}

// TestLivingHostKeepsItsPowerOnEveryNetwork has the twins: only the kubelet dies, and the address or route leaves the host.
func TestLivingHostKeepsItsPowerOnEveryNetwork(t *testing.T) {
	for _, change := range []string{"another node takes the host's address", "a new node takes the host's address", "a pod takes the host's address",
		"router loses its route to the host", "manager loses its routes"} {
		for _, app := range []string{"app db-0", "app db-0; app db-0 is not probed", "app db-0; app db-0 is on the host's network"} {
			if app != "app db-0" && change == "router loses its route to the host" {
				continue // all that can be observed of such a host is gone, as if it were cut off
			}
			for _, agents := range []string{"", "3 witnesses watch"} {
				name := change + "/" + app + "/" + agents
				if seed.LeftOutIfShort(name) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					told := tell(t, app, "device ipmi", agents, "at 0s kubelet dies", "run 3s", "----", "", change)
					if strings.Contains(told, "Isolate ipmi") || strings.Contains(told, servesElsewhere) {
						t.Errorf("the living host was fenced:\n%s", told)
					}
				})
			}
		}
	}
}

const servesElsewhere = "db-0 serves on another node"

func wantMove(t *testing.T, lines ...string) {
	t.Helper()
	if told := tell(t, lines...); !strings.Contains(told, servesElsewhere) {
		t.Errorf("the application did not move:\n%s", told)
	}
}

// tell plays the lines and the half hour after them, and returns the story with what happened.
func tell(t *testing.T, lines ...string) string {
	t.Helper()
	told, err := reconcilers.Tell(t, "host node-3 boot b1\n"+strings.Join(lines, "\n")+"\nrun until step Resolved within 30m\n----\n", nil)
	if err != nil {
		t.Fatal(err)
	}
	return told
}
