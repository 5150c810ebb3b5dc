// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"fmt"
	"strings"
)

// installFirewalls adds the rules of a hardened site to the hosts' network namespaces, where they outlive losses of
// power.
func (l *Lab) installFirewalls() error {
	if !l.hardened() {
		return nil
	}
	for _, h := range l.Hosts() {
		if err := h.installFirewall(); err != nil {
			return err
		}
	}
	return nil
}

// CloseFirewall closes the ports of the host's kubelet and of its pods, as on a hardened site, including those of all
// apps. Undo: OpenFirewall.
func (h *Host) CloseFirewall() error {
	return h.lab.faults().Apply(h.record(faultFirewall), h.installFirewall)
}

// ClosePods is CloseFirewall for the pods alone, as a NetworkPolicy that admits only their clients.
func (h *Host) ClosePods() error {
	return h.lab.faults().Apply(h.record(faultFirewall), func() error {
		return h.lab.nft(h.Name(), h.firewall()+"flush chain inet holdfast_site kubelet\n")
	})
}

// OpenFirewall undoes CloseFirewall and ClosePods. A hardened site keeps its rules.
func (h *Host) OpenFirewall() error {
	if h.lab.hardened() {
		return nil
	}
	return h.lab.faults().Undo(h.record(faultFirewall), func() error {
		return h.lab.dropTables(h.Name(), "inet holdfast_site")
	})
}

func (h *Host) installFirewall() error {
	if err := h.lab.nft(h.Name(), h.firewall()); err != nil {
		return fmt.Errorf("firewall of %s: %w", h.Name(), err)
	}
	return nil
}

// firewall returns the nft script of the host's table. The table of faults is another one, on the uplink, and a packet
// has to pass both.
//
// The chain kubelet is a firewall on the host. The chain pods replaces a NetworkPolicy, which the lab's CNI plugins do
// not enforce. Packets from the host to its own pods are not forwarded, so they pass, as the kubelet's probes do in
// every cluster.
func (h *Host) firewall() string {
	var control, control6 []string
	for n, server := range h.lab.state.APIServers {
		control, control6 = append(control, server.Address), append(control6, apiAddress6(n+1))
	}
	pods, clients := podSubnet(h.entry.Number), []string{clientAddress}
	if h.lab.hardened() {
		pods = appSubnet(h.entry.Number)
		for _, other := range h.lab.state.Hosts {
			clients = append(clients, appSubnet(other.Number))
		}
	}
	return fmt.Sprintf(`table inet holdfast_site {
  chain kubelet {
    type filter hook input priority filter; policy accept;
    iif "lo" accept
    tcp dport %[1]d ip saddr != { %[2]s } counter drop
    tcp dport %[1]d ip6 saddr != { %[3]s } counter drop
  }
  chain pods {
    type filter hook forward priority filter; policy accept;
    ct state established,related accept
    ip daddr %[4]s ip saddr != { %[5]s } counter drop
    ip6 daddr %[6]s ip6 saddr != %[7]s counter drop
  }
}
`, kubeletPort, strings.Join(control, ", "), strings.Join(control6, ", "), pods, strings.Join(clients, ", "),
		podSubnet6(h.entry.Number), clientAddress6)
}
