// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package fault

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// NetworkPath is a part of the network that a host can reach. The command line calls it a plane.
type NetworkPath string

const (
	// API is the path to the API servers.
	API NetworkPath = "api"
	// HostAPI is the path to the API servers for the host itself, with its kubelet and its proxy, but not for its pods.
	HostAPI NetworkPath = "host-api"
	// Peers is the path to the other hosts and their pods.
	Peers NetworkPath = "peers"
	// Storage is the path to the array.
	Storage NetworkPath = "storage"
	// BMC is the path to the management controllers.
	BMC NetworkPath = "bmc"
	// IPv4 is every path of that family.
	IPv4 NetworkPath = "ipv4"
	// IPv6 is every path of that family.
	IPv6 NetworkPath = "ipv6"
	// All is every path, including those to clients outside the hosts.
	All NetworkPath = "all"
)

// NetworkPaths has all paths.
var NetworkPaths = []NetworkPath{API, HostAPI, Peers, Storage, BMC, IPv4, IPv6, All}

// protocols has the paths that are whole families.
var protocols = map[NetworkPath]string{IPv4: "ip", IPv6: "ip6", All: "ip, ip6"}

// addresses has the addresses at the other end of each other path, see docs/contributing/lab.md. A host's own
// address and its pods' are in the range of its peers. That is harmless, because packets between them never pass its
// uplink.
var addresses = map[NetworkPath]string{
	API:     "10.90.0.2, 10.90.0.3",
	HostAPI: "10.90.0.2, 10.90.0.3",
	Peers:   "10.90.0.101-10.90.0.199, 10.91.0.0/16",
	Storage: "10.90.0.10",
	BMC:     "10.90.0.200-10.90.0.254",
}

// addresses6 has the IPv6 addresses.
var addresses6 = map[NetworkPath]string{
	API:     "fd00:90::2, fd00:90::3",
	HostAPI: "fd00:90::2, fd00:90::3",
	Peers:   "fd00:90::101-fd00:90::199, fd00:91::/32",
}

// ParseNetworkPath parses a path that a user wrote.
func ParseNetworkPath(s string) (NetworkPath, error) {
	if plane := NetworkPath(s); slices.Contains(NetworkPaths, plane) {
		return plane, nil
	}
	return "", fmt.Errorf("plane %q is none of %v", s, NetworkPaths)
}

// The hosts' own addresses.
const hosts, hosts6 = "10.90.0.101-10.90.0.199", "fd00:90::101-fd00:90::199"

// Direction is the set of packets that a cut drops, from the host's point of view. It has two bits.
type Direction uint8

const (
	// In is the direction to the host.
	In Direction = 1 << iota
	// Out is the direction from the host.
	Out
	// Both is every packet.
	Both = In | Out
)

// ParseDirection parses in, out or both.
func ParseDirection(s string) (Direction, error) {
	for _, d := range []Direction{In, Out, Both} {
		if d.String() == s {
			return d, nil
		}
	}
	return 0, fmt.Errorf("direction %q is none of in, out, both", s)
}

func (d Direction) String() string {
	return map[Direction]string{0: "none", In: "in", Out: "out", Both: "both"}[d]
}

// Network is a host's network. Its faults are rules of the table holdfast_lab of the family netdev, on the host's
// uplink. Every packet of the host and its pods passes there with its addresses on the wire, whatever the state of its
// connection. The sender gets no error for a dropped packet. ARP always passes.
type Network struct {
	// NetNS is the path of the host's network namespace.
	NetNS string
	// Uplink is the host's only interface to the outside, for example eth0.
	Uplink string
}

// Cut drops the path's packets in that direction, in addition to earlier cuts. Undo: Heal.
func (n Network) Cut(ctx context.Context, plane NetworkPath, direction Direction) error {
	if _, err := ParseNetworkPath(string(plane)); err != nil {
		return err
	}
	return n.change(ctx, func(r *rules) { r.cuts[plane] |= direction })
}

// Heal undoes Cut of that path in that direction. Cuts of other paths stay. Heal of All undoes the cuts of every path.
func (n Network) Heal(ctx context.Context, plane NetworkPath, direction Direction) error {
	if _, err := ParseNetworkPath(string(plane)); err != nil {
		return err
	}
	return n.change(ctx, func(r *rules) {
		for cut := range r.cuts {
			if plane == cut || plane == All {
				r.cuts[cut] &^= direction
			}
		}
	})
}

// Cuts returns the present cuts.
func (n Network) Cuts(ctx context.Context) (map[NetworkPath]Direction, error) {
	r, err := n.read(ctx)
	return r.cuts, err
}

// HangConnections drops every packet of exactly these connections, in addition to those that already hang. A load
// balancer that lost its state does the same. Undo: ResumeConnections.
func (n Network) HangConnections(ctx context.Context, connections []Connection) error {
	return n.change(ctx, func(r *rules) {
		for _, c := range connections {
			r.connections[c] = true
		}
	})
}

// ResumeConnections undoes HangConnections for all connections of the host.
func (n Network) ResumeConnections(ctx context.Context) error {
	return n.change(ctx, func(r *rules) { clear(r.connections) })
}

// HungConnections returns the connections that hang.
func (n Network) HungConnections(ctx context.Context) ([]Connection, error) {
	r, err := n.read(ctx)
	return r.sortedConnections(), err
}

// change reads the rules, calls edit to change them, and replaces them in one transaction. Concurrent changes of the
// same host's rules wait for each other.
func (n Network) change(ctx context.Context, edit func(*rules)) error {
	lock, err := os.Open(n.NetNS)
	if err != nil {
		return fmt.Errorf("network namespace: %w", err)
	}
	defer lock.Close() // releases the lock
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", n.NetNS, err)
	}
	r, err := n.read(ctx)
	if err != nil {
		return err
	}
	edit(&r)
	_, err = n.nft(ctx, r.script(n.Uplink), "-f", "-")
	return err
}

// rules is the content of the table: the cuts and the hanging connections.
type rules struct {
	cuts        map[NetworkPath]Direction
	connections map[Connection]bool
}

func (r rules) sortedConnections() []Connection {
	var sorted []Connection
	for c := range r.connections {
		sorted = append(sorted, c)
	}
	slices.SortFunc(sorted, func(a, b Connection) int { return strings.Compare(a.String(), b.String()) })
	return sorted
}

// matches returns expressions for the packets between the host and a path's addresses: for IPv4, and for IPv6 if the
// path has it.
func (p NetworkPath) matches(there, here string) []string {
	if families, whole := protocols[p]; whole {
		return []string{"meta protocol { " + families + " }"}
	}
	match := []string{fmt.Sprintf("ip %s { %s }", there, addresses[p])}
	if own := addresses6[p]; own != "" {
		match = append(match, fmt.Sprintf("ip6 %s { %s }", there, own))
	}
	if p == HostAPI {
		match[0] += fmt.Sprintf(" ip %s { %s }", here, hosts)
		match[1] += fmt.Sprintf(" ip6 %s { %s }", here, hosts6)
	}
	return match
}

// writeRules writes a rule for each match of a path.
func (p NetworkPath) writeRules(chain *strings.Builder, there, here string) {
	for _, match := range p.matches(there, here) {
		fmt.Fprintf(chain, "    %s counter drop comment \"%s%s\"\n", match, cutMark, p)
	}
}

// script returns the nft script that replaces the table by these rules. read parses the comment of each rule.
func (r rules) script(uplink string) string {
	var in, out strings.Builder
	for _, plane := range NetworkPaths {
		if r.cuts[plane]&In != 0 {
			plane.writeRules(&in, "saddr", "daddr")
		}
		if r.cuts[plane]&Out != 0 {
			plane.writeRules(&out, "daddr", "saddr")
		}
	}
	for _, c := range r.sortedConnections() {
		fmt.Fprintf(&in, "    ip saddr %s ip daddr %s tcp sport %d tcp dport %d counter drop comment \"%s%s\"\n",
			c.Remote.Addr(), c.Local.Addr(), c.Remote.Port(), c.Local.Port(), connectionMark, c)
		fmt.Fprintf(&out, "    ip saddr %s ip daddr %s tcp sport %d tcp dport %d counter drop comment \"%s%s\"\n",
			c.Local.Addr(), c.Remote.Addr(), c.Local.Port(), c.Remote.Port(), connectionMark, c)
	}
	remove := fmt.Sprintf("table netdev %s\ndelete table netdev %s\n", table, table)
	if in.Len()+out.Len() == 0 {
		return remove
	}
	return fmt.Sprintf(`%stable netdev %s {
  chain in {
    type filter hook ingress device "%s" priority 0; policy accept;
%s  }
  chain out {
    type filter hook egress device "%s" priority 0; policy accept;
%s  }
}
`, remove, table, uplink, in.String(), uplink, out.String())
}
