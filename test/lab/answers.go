// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// This file has the faults of a network that answers in a host's place. They are rules on the other hosts, and concern only the
// connections that those and their pods open. Undo: EndAnswers.

// LoseRoute lets a router answer "network unreachable" for the host's own address. Its pods stay reachable.
func (h *Host) LoseRoute() error {
	return h.answerFor("no route", "filter", fmt.Sprintf("ct state new ip daddr %s reject with icmp type net-unreachable", h.Address()))
}

// LoseAddressTo lets another host get the connections to this one's address, as if a virtual address had moved.
func (h *Host) LoseAddressTo(heir *Host) error {
	return h.answerFor("inherited by "+heir.Name(), "nat", fmt.Sprintf("ip daddr %s dnat to %s", h.Address(), heir.Address()))
}

// RejectAgentPort lets a firewall between the hosts reject the port of this one's witness agent. Pods still reach it.
func (h *Host) RejectAgentPort() error {
	return h.answerFor("agent port rejected", "filter",
		fmt.Sprintf("fib saddr type local ip daddr %s tcp dport %d reject with tcp reset", h.Address(), wire.Port))
}

// BlockAgentPort drops what the other hosts and their pods send to the port of this one's witness agent.
func (h *Host) BlockAgentPort() error {
	return h.answerFor("agent port blocked", "filter", fmt.Sprintf("ip daddr %s tcp dport %d drop", h.Address(), wire.Port))
}

// EndAnswers undoes these faults.
func (h *Host) EndAnswers() error {
	return h.lab.faults().Undo(h.record(faultAnswer), func() error { return h.onOtherHosts(h.removeAnswers()) })
}

func (h *Host) answersTable() string { return fmt.Sprintf("ip holdfast_answers_%d", h.entry.Number) }

// removeAnswers adds the table first, because deleting a missing table is an error.
func (h *Host) removeAnswers() string {
	return fmt.Sprintf("add table %[1]s\ndelete table %[1]s\n", h.answersTable())
}

// answerFor replaces the host's table by one with a rule for the packets of the other hosts, and for those of their pods.
func (h *Host) answerFor(how, kind, rule string) error {
	hookOfPods := map[string]string{"filter": "forward", "nat": "prerouting"}[kind]
	script := h.removeAnswers() + fmt.Sprintf(`table %[1]s {
  chain own { type %[2]s hook output priority -110; %[4]s; }
  chain pods { type %[2]s hook %[3]s priority -110; %[4]s; }
}
`, h.answersTable(), kind, hookOfPods, rule)
	record := fault.Record{Fault: faultAnswer, Target: h.Name(), Args: map[string]string{"how": how}}
	return h.lab.faults().Apply(record, func() error { return h.onOtherHosts(script) })
}

func (h *Host) onOtherHosts(script string) (err error) {
	for _, other := range h.lab.Hosts() {
		if other.Name() != h.Name() {
			everyError := map[string]string{"ipv4/icmp_ratelimit": "0"} // Linux would send only some
			err = errors.Join(err, setNetwork(other.NetNS(), everyError), h.lab.nft(other.Name(), script))
		}
	}
	return err
}
