// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// TestRealRouters is TestNetworkAnswersForHost with Debian's keepalived, which moves the host's address, and its bird2, which
// withdraws the route to it. In the twins these programs stop on a living host, as when a check of the kubelet fails.
func TestRealRouters(t *testing.T) {
	nothing := func(*scenario) {}
	for _, c := range []struct {
		name  string
		start func(*routed)
	}{{"keepalived", (*routed).startKeepalived}, {"bird", (*routed).startBird}} {
		t.Run(c.name+", dead", func(t *testing.T) {
			r := startRouted(startScenario(t, freeHost), c.start)
			r.checkDeadHostMoves(nothing, func(*scenario) { r.awaitAnswerInPlace(); r.undo() })
		})
		t.Run(c.name+", alive", func(t *testing.T) { startRouted(startScenario(t, freeHost), c.start).checkTwin() })
	}
	t.Run("keepalived, alive and without probes", func(t *testing.T) {
		s := startScenario(t, freeHost)
		startRouted(s, func(r *routed) {
			r.Must(r.KillHoldfast(r.waitContext()))
			r.change(r.host.NetNS(), "nft add table ip closed ; add chain ip closed pods { type filter hook forward priority 0 ; } ; "+
				"add rule ip closed pods ip saddr != "+routerAddress+" ip daddr "+r.pod.Status.PodIP+" drop", "nft delete table ip closed")
			r.Must(r.Scale(r.waitContext(), cluster.Replicas))
			r.startKeepalived()
		}).checkTwin()
	})
}

// routed is a scenario whose host has a second address, by which its pods are reached. Its first can then leave it.
type routed struct {
	*scenario
	second string
	// stopOnHost ends the program on the host. awaitAnswerInPlace waits until the network has reacted to that, or to the host's death.
	stopOnHost, awaitAnswerInPlace func()
	undos                          []func()
}

// routerAddress is that of the namespace client.
const routerAddress = "10.90.0.20"

func startRouted(s *scenario, start func(*routed)) *routed {
	s.Helper()
	first := netip.MustParseAddr(s.host.Address()).As4()
	first[3] += 50
	r := &routed{scenario: s, second: netip.AddrFrom4(first).String()}
	s.Cleanup(r.undo)
	r.run(s.host.NetNS(), "sysctl -w net.ipv4.conf.all.promote_secondaries=1")
	r.change(s.host.NetNS(), "ip address add "+r.second+"/24 dev eth0", "ip address del "+r.second+"/24 dev eth0")
	pods := netip.PrefixFrom(netip.MustParseAddr(s.pod.Status.PodIP), 24).Masked()
	for _, ns := range append(r.otherHosts(), s.Lab.NetNS("client")) {
		route := "ip route replace " + pods.String() + " via "
		r.change(ns, route+r.second, route+s.host.Address())
	}
	start(r)
	s.sleep(learnsHostsWithin)
	return r
}

func (r *routed) checkTwin() {
	r.checkLivingHostStays(func(*scenario) { r.stopOnHost(); r.awaitAnswerInPlace() }, func(*scenario) { r.undo() })
}

// startKeepalived makes the host's address a virtual one, for which the heir is the backup.
func (r *routed) startKeepalived() {
	address, heir := r.host.Address()+"/24", r.heir()
	has := func(h *lab.Host) bool {
		return strings.Contains(r.run(h.NetNS(), "ip -brief address show eth0"), address)
	}
	r.undos = append(r.undos, func() {
		if !has(r.host) {
			r.run(r.host.NetNS(), "ip address add "+address+" dev eth0")
		}
		for _, ns := range append(r.otherHosts(), r.Lab.NetNS("client"), r.Lab.NetNS("control"), r.Lab.NetNS("array")) {
			r.run(ns, "ip neighbour flush to "+r.host.Address())
		}
	})
	// The lab's kubelets listen at their own address only, and others at all addresses.
	r.change(heir.NetNS(), fmt.Sprintf("nft add table ip heir ; add chain ip heir in { type nat hook prerouting priority -110 ; } ; "+
		"add chain ip heir out { type nat hook output priority -110 ; } ; "+
		"add rule ip heir in %[1]s ; add rule ip heir out %[1]s", "fib daddr type local ip daddr "+r.host.Address()+" dnat to "+heir.Address()), "nft delete table ip heir")
	start := func(h *lab.Host, own, peer string, priority int) func() {
		return r.spawn("keepalived-"+h.Name(), h.NetNS(), fmt.Sprintf(`vrrp_instance node {
  interface eth0
  virtual_router_id 87
  priority %d
  advert_int 1
  unicast_src_ip %s
  unicast_peer {
    %s
  }
  virtual_ipaddress {
    %s
  }
}
`, priority, own, peer, address), "keepalived --dont-fork --log-console --no-syslog --vrrp --use-file FILE --pid FILE.pid --vrrp_pid FILE.vrrp.pid")
	}
	r.stopOnHost = start(r.host, r.second, heir.Address(), 255) // the owner of the address is the master at once
	start(heir, heir.Address(), r.second, 100)
	r.awaitAnswerInPlace = func() { r.poll("the heir to have the address", func() (bool, error) { return has(heir), nil }) }
}

// startBird lets the other hosts reach the host's address through a router, which has a route while the host announces one by BGP.
func (r *routed) startBird() {
	address, router := r.host.Address()+"/32", r.Lab.NetNS("client")
	r.run(router, "sysctl -w net.ipv4.ip_forward=1 net.ipv4.icmp_ratelimit=0 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")
	r.change(router, "ip route add throw "+address+" metric 1000", "ip route del throw "+address) // in place of the route to the whole fabric
	start := func(name, ns, own, peer, routes string) func() {
		return r.spawn("bird-"+name, ns, fmt.Sprintf(`router id %[1]s;
log stderr all;
protocol device {}
%[3]s
protocol bgp { local %[1]s as 64512; neighbor %[2]s as 64512; direct; hold time 3; connect delay time 1; ipv4 { import all; export all; next hop self; }; }
`, own, peer, routes), "bird -f -c FILE -s FILE.sock")
	}
	start("router", router, routerAddress, r.second, "protocol kernel { ipv4 { export all; }; }")
	r.stopOnHost = start("host", r.host.NetNS(), r.second, routerAddress, "protocol static { ipv4; route "+address+" unreachable; }")
	announced := func() bool { return strings.Contains(r.run(router, "ip route show "+address), "via "+r.second) }
	r.poll("the router to learn the route", func() (bool, error) { return announced(), nil })
	for _, ns := range r.otherHosts() {
		r.change(ns, "ip route add "+address+" via "+routerAddress, "ip route del "+address)
	}
	r.awaitAnswerInPlace = func() { r.poll("the route to be withdrawn", func() (bool, error) { return !announced(), nil }) }
}

func (r *routed) otherHosts() (namespaces []string) {
	for _, h := range r.Lab.Hosts() {
		if h.Name() != r.host.Name() {
			namespaces = append(namespaces, h.NetNS())
		}
	}
	return namespaces
}

// spawn starts a program in a network namespace. FILE in the command stands for the path of its configuration.
func (r *routed) spawn(name, ns, config, command string) (stop func()) {
	r.Helper()
	file := filepath.Join(r.Lab.StateDir(), name+".conf")
	r.Must(os.WriteFile(file, []byte(config), 0o600))
	args := strings.Fields(command)
	for i := range args {
		args[i] = strings.Replace(args[i], "FILE", file, 1)
	}
	args[0] = filepath.Join("/usr/sbin", args[0])
	id, err := r.Lab.Spawn(r.ctx, lab.Process{Name: name, NetNS: ns, Args: args})
	r.Must(err)
	stop = func() {
		if id.Alive() {
			ctx, done := context.WithTimeout(context.Background(), waitTimeout())
			defer done()
			r.Must(id.Signal(unix.SIGTERM))
			r.Must(id.Wait(ctx))
		}
	}
	r.undos = append(r.undos, stop)
	return stop
}

// run runs a command in a network namespace, and returns its output.
func (r *routed) run(ns, command string) string {
	r.Helper()
	out, err := exec.Command("nsenter", append([]string{"--net=" + ns}, words(command)...)...).CombinedOutput()
	if err != nil {
		r.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}

// words splits a command. nft gets its script as one word, in which it does not look for options.
func words(command string) []string {
	if script, is := strings.CutPrefix(command, "nft "); is {
		return []string{"nft", script}
	}
	return strings.Fields(command)
}

func (r *routed) change(ns, command, undo string) {
	r.Helper()
	r.run(ns, command)
	r.undos = append(r.undos, func() { r.run(ns, undo) })
}

// undo restores the lab's flat network. A second call does nothing.
func (r *routed) undo() {
	undos := r.undos
	r.undos = nil
	for _, undo := range slices.Backward(undos) {
		undo()
	}
}
