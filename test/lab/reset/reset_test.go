// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

// Package reset tests agent/reset on real network namespaces: a pod with clients, a host that forwards for it, and the
// pods of another host.
package reset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/holdfast-dev/holdfast/agent/reset"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// waitTimeout bounds waits that should take milliseconds.
const waitTimeout = 20 * time.Second

// testNetwork has three namespaces: pod - host - there. Two addresses in there have servers, lost and other. A Service
// of the host leads to lost.
type testNetwork struct {
	pod, host, remote string
	lost, other       netip.Addr
	service           netip.AddrPort
	table             *reset.Table
}

// family has the differences between IPv4 and IPv6.
type family struct {
	name, nft                  string
	pod, gateway               string
	lost, other, remoteGateway string
	service                    string
	bits                       int
	forwarding                 string
}

var families = []family{
	{"IPv4", "ip", "10.1.0.2", "10.1.0.1", "10.2.0.2", "10.2.0.3", "10.2.0.1", "10.96.0.1", 24, "/proc/sys/net/ipv4/ip_forward"},
	{"IPv6", "ip6", "fd01::2", "fd01::1", "fd02::2", "fd02::3", "fd02::1", "fd96::1", 64, "/proc/sys/net/ipv6/conf/all/forwarding"},
}

const port = 8080

// forEachFamily runs a test with IPv4 and with IPv6.
func forEachFamily(t *testing.T, test func(*testing.T, *testNetwork)) {
	for _, f := range families {
		t.Run(f.name, func(t *testing.T) { test(t, newTestNetwork(t, f)) })
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTestNetwork(t testing.TB, f family) *testNetwork {
	t.Helper()
	w := &testNetwork{lost: netip.MustParseAddr(f.lost), other: netip.MustParseAddr(f.other), service: netip.AddrPortFrom(netip.MustParseAddr(f.service), 80)}
	for name, path := range map[string]*string{"pod": &w.pod, "host": &w.host, "there": &w.remote} {
		*path = netns.Path(fmt.Sprintf("holdfast-reset-%d-%s", os.Getpid(), name))
		must(t, netns.Make(*path))
		t.Cleanup(func() {
			if err := netns.Remove(*path); err != nil {
				t.Error(err)
			}
		})
		must(t, netns.Do(*path, trustAddresses))
	}
	w.link(t, "pod0", w.pod, []string{f.pod}, "host0", []string{f.gateway}, f)
	w.link(t, "there0", w.remote, []string{f.lost, f.other}, "host1", []string{f.remoteGateway}, f)
	must(t, netns.Do(w.host, func() error { // the host needs a route to a Service's address before the address is translated
		return netlink.RouteAdd(&netlink.Route{Dst: &net.IPNet{IP: net.ParseIP(f.service), Mask: net.CIDRMask(8*len(w.lost.AsSlice()), 8*len(w.lost.AsSlice()))}, Gw: net.ParseIP(f.lost)})
	}))
	must(t, netns.Do(w.host, func() error { return os.WriteFile(f.forwarding, []byte("1"), 0o644) }))
	w.nft(t, fmt.Sprintf("table %s nat {\n", f.nft)+
		fmt.Sprintf("chain pre { type nat hook prerouting priority -100\n %[1]s daddr %[2]s tcp dport 80 dnat to %[3]s\n}\n", f.nft, f.service, netip.AddrPortFrom(w.lost, port))+
		fmt.Sprintf("chain out { type nat hook output priority -100\n %[1]s daddr %[2]s tcp dport 80 dnat to %[3]s\n}\n}\n", f.nft, f.service, netip.AddrPortFrom(w.lost, port)))
	for _, a := range []netip.Addr{w.lost, w.other} {
		w.serve(t, a)
	}
	w.inHost(t, func() error {
		var err error
		w.table, err = reset.Open()
		return err
	})
	return w
}

// trustAddresses disables duplicate address detection, which takes up to two seconds. A host looks for its pods'
// neighbours from its link-local address. Before that address is confirmed it does not ask, and after three seconds the
// pod gets "no route".
func trustAddresses() error {
	for _, links := range []string{"all", "default"} {
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+links+"/accept_dad", []byte("0"), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// link connects a namespace to the host, with a default route through it.
func (w *testNetwork) link(t testing.TB, name, path string, own []string, hosts string, gateway []string, f family) {
	t.Helper()
	must(t, netns.Do(w.host, func() error {
		if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: hosts}, PeerName: name}); err != nil {
			return err
		}
		peer, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := netlink.LinkSetNsFd(peer, int(file.Fd())); err != nil {
			return err
		}
		return address(hosts, gateway, f, "")
	}))
	must(t, netns.Do(path, func() error { return address(name, own, f, gateway[0]) }))
}

// address adds addresses to a link and sets it up. gateway is the default route's, if there is one.
func address(name string, addresses []string, f family, gateway string) error {
	for _, up := range []string{"lo", name} {
		link, err := netlink.LinkByName(up)
		if err != nil {
			return err
		}
		if err := netlink.LinkSetUp(link); err != nil {
			return err
		}
	}
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	for _, a := range addresses {
		parsed, err := netlink.ParseAddr(fmt.Sprintf("%s/%d", a, f.bits))
		if err != nil {
			return err
		}
		parsed.Flags = syscall.IFA_F_NODAD
		if err := netlink.AddrAdd(link, parsed); err != nil {
			return err
		}
	}
	if gateway == "" {
		return nil
	}
	return netlink.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Gw: net.ParseIP(gateway)})
}

func (w *testNetwork) inHost(t testing.TB, f func() error) {
	t.Helper()
	must(t, netns.Do(w.host, f))
}

func (w *testNetwork) nft(t testing.TB, script string, args ...string) string {
	t.Helper()
	var out []byte
	w.inHost(t, func() error {
		command := exec.CommandContext(t.Context(), "nft", append(args, "-f", "-")...)
		command.Stdin = strings.NewReader(script)
		var err error
		out, err = command.CombinedOutput()
		if err != nil {
			return fmt.Errorf("nft: %w: %s", err, out)
		}
		return nil
	})
	return string(out)
}

// serve runs an echo server on an address until the test ends.
func (w *testNetwork) serve(t testing.TB, a netip.Addr) {
	t.Helper()
	l, err := netns.Listen(w.remote, "tcp", netip.AddrPortFrom(a, port).String())
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c) // until either side closes it
			}()
		}
	}()
}

// takeRemoteDown sets down the link to lost and other.
func (w *testNetwork) takeRemoteDown(t testing.TB) { w.setRemoteLink(t, false) }

func (w *testNetwork) setRemoteLink(t testing.TB, up bool) {
	t.Helper()
	must(t, netns.Do(w.remote, func() error {
		link, err := netlink.LinkByName("there0")
		if err != nil {
			return err
		}
		if up {
			return netlink.LinkSetUp(link)
		}
		return netlink.LinkSetDown(link)
	}))
}

// dial connects from a namespace and waits for an echo, so that both sides have the connection.
func dial(t testing.TB, from string, to netip.AddrPort) net.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	c, err := netns.Dialer(from)(ctx, "tcp", to.String())
	must(t, err)
	t.Cleanup(func() { c.Close() })
	echo(t, c)
	return c
}

func echo(t testing.TB, c net.Conn) {
	t.Helper()
	must(t, c.SetDeadline(time.Now().Add(waitTimeout)))
	if _, err := c.Write([]byte("x")); err != nil {
		t.Fatalf("%s to %s: %v", c.LocalAddr(), c.RemoteAddr(), err)
	}
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatalf("%s to %s: %v", c.LocalAddr(), c.RemoteAddr(), err)
	}
}

// awaitReset waits until the connection of a client that only reads is reset.
func awaitReset(t testing.TB, c net.Conn) {
	t.Helper()
	must(t, c.SetDeadline(time.Now().Add(waitTimeout)))
	_, err := c.Read(make([]byte, 1))
	if !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.ECONNABORTED) {
		t.Errorf("%s to %s: %v, want a reset", c.LocalAddr(), c.RemoteAddr(), err)
	}
}

func (w *testNetwork) lose(t testing.TB, span time.Duration) (found int) {
	t.Helper()
	w.inHost(t, func() error {
		var err error
		found, err = w.table.ResetConnections(t.Context(), []netip.Addr{w.lost}, span)
		return err
	})
	return found
}

func TestLoseResetsIdleClients(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		direct := netip.AddrPortFrom(w.lost, port)
		clients := []net.Conn{dial(t, w.pod, direct), dial(t, w.pod, w.service), dial(t, w.host, direct), dial(t, w.host, w.service)}
		w.takeRemoteDown(t)
		if found := w.lose(t, time.Minute); found != len(clients) {
			t.Errorf("found %d connections, want %d", found, len(clients))
		}
		for _, c := range clients {
			awaitReset(t, c)
		}
	})
}

// admitOnlyKnownConnections does what kube-router does for a client that a NetworkPolicy admits only to its servers.
func (w *testNetwork) admitOnlyKnownConnections(t testing.TB) {
	t.Helper()
	rules := fmt.Sprintf("\n ct state established,related accept\n tcp dport { %d, %d } accept\n meta l4proto tcp reject\n}\n", port, recordedPort)
	w.nft(t, "table inet tenants {\n chain own { type filter hook output priority 0"+rules+"chain routed { type filter hook forward priority 0"+rules+"}\n")
}

func TestLoseResetsIdleClientsBehindAPolicy(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		clients := []net.Conn{dial(t, w.pod, netip.AddrPortFrom(w.lost, port)), dial(t, w.pod, w.service)}
		w.admitOnlyKnownConnections(t)
		w.takeRemoteDown(t)
		w.lose(t, time.Minute)
		for _, c := range clients {
			awaitReset(t, disableKeepAlive(t, c))
		}
	})
}

// bridgePod moves the pod behind a bridge whose packets pass netfilter, as with flannel and kube-router.
func (w *testNetwork) bridgePod(t testing.TB) {
	t.Helper()
	f := families[0]
	if w.lost.Is6() {
		f = families[1]
	}
	w.inHost(t, func() error {
		ip := exec.CommandContext(t.Context(), "ip", "-batch", "-")
		ip.Stdin = strings.NewReader(fmt.Sprintf("address flush dev host0\nlink add br0 up type bridge\nlink set host0 master br0\naddress add %s/%d dev br0\n", f.gateway, f.bits))
		if out, err := ip.CombinedOutput(); err != nil {
			return fmt.Errorf("ip: %w: %s", err, out)
		}
		_ = exec.CommandContext(t.Context(), "modprobe", "br_netfilter").Run() // it may be built in
		return errors.Join(os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-iptables", []byte("1"), 0o644),
			os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-ip6tables", []byte("1"), 0o644))
	})
}

func TestServiceClientsOnABridgeAreReset(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		w.bridgePod(t)
		recycled := disableKeepAlive(t, dial(t, w.pod, w.service))
		w.look(t, "1", netip.AddrPortFrom(w.lost, port))
		w.recycle(t, "1", 1, 1)
		awaitReset(t, recycled)

		clients := []net.Conn{dial(t, w.pod, netip.AddrPortFrom(w.lost, port)), dial(t, w.pod, w.service)}
		w.admitOnlyKnownConnections(t)
		w.takeRemoteDown(t)
		w.lose(t, time.Minute)
		for _, c := range clients {
			awaitReset(t, disableKeepAlive(t, c))
		}
		w.nft(t, "list ruleset") // the kernel takes some rules that crash nft
	})
}

func TestLoseResetsSendingClients(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		clients := []net.Conn{dial(t, w.pod, w.service), dial(t, w.host, w.service)}
		w.takeRemoteDown(t)
		for _, c := range clients {
			_, err := c.Write([]byte("not acknowledged"))
			must(t, err)
		}
		w.lose(t, time.Minute)
		for _, c := range clients {
			awaitReset(t, c)
		}
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		if c, err := netns.Dialer(w.pod)(ctx, "tcp", w.service.String()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a new connection: %v, %v; want it refused", c, err)
		}
	})
}

// TestBusyClientsAreCounted has clients that send all the time, so that the first rule ends their connections at once.
func TestBusyClientsAreCounted(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		const clients = 8
		for range clients {
			c := dial(t, w.pod, w.service)
			echo(t, c)
			go func() { // the server echoes this byte, and the client echoes it again
				_, _ = io.Copy(c, io.MultiReader(strings.NewReader("x"), c))
			}()
		}
		if found := w.lose(t, time.Minute); found != clients {
			t.Errorf("%d connections were found, want %d", found, clients)
		}
	})
}

func TestConnectionsToOtherAddressesGoOn(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		other := netip.AddrPortFrom(w.other, port)
		clients := []net.Conn{dial(t, w.pod, other), dial(t, w.host, other)}
		gone := dial(t, w.pod, w.service)
		// A listener on the host may have the same port as a client elsewhere. It must not be closed.
		listener, err := netns.Listen(w.host, "tcp", fmt.Sprintf(":%d", gone.LocalAddr().(*net.TCPAddr).Port))
		must(t, err)
		defer listener.Close()
		if found := w.lose(t, time.Minute); found != 1 {
			t.Errorf("found %d connections, want 1", found)
		}
		awaitReset(t, gone)
		for _, c := range clients {
			echo(t, c)
		}
		must(t, listener.(*net.TCPListener).SetDeadline(time.Now()))
		if _, err := listener.Accept(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the listener on the host: %v", err)
		}
	})
}

// awaitReachable waits until new connections to the lost address work again.
func (w *testNetwork) awaitReachable(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		c, err := netns.Dialer(w.pod)(ctx, "tcp", w.service.String())
		if err == nil {
			must(t, c.Close())
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("the address stays lost: %v", err)
		}
	}
}

func TestLoseExpires(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		w.lose(t, time.Second) // the loss is not withdrawn, so the kernel removes it when its time is over
		w.awaitReachable(t)
	})
}

func TestBackBeforeExpiry(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		w.lose(t, reset.MaxSpan)
		w.lose(t, reset.MaxSpan) // repeated, which must have no further effect
		for range 2 {
			w.inHost(t, func() error { return w.table.Restore(w.lost) })
		}
		w.awaitReachable(t)
	})
}

func TestOpenAndCloseKeepOtherTables(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		w.lose(t, reset.MaxSpan)
		w.inHost(t, func() error { // a restarted agent
			var err error
			w.table, err = reset.Open()
			return err
		})
		w.awaitReachable(t)
		w.inHost(t, w.table.Close)
		if tables := w.nft(t, "list tables\n"); strings.Contains(tables, "holdfast") || !strings.Contains(tables, " nat") {
			t.Errorf("left are:\n%s", tables)
		}
	})
}

func TestLoseRefusesInvalidAddresses(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		for _, text := range []string{"127.0.0.1", "::1", "0.0.0.0", "224.0.0.1", "fe80::1", "169.254.1.1", "::ffff:10.2.0.2", "255.255.255.255"} {
			w.inHost(t, func() error {
				if _, err := w.table.ResetConnections(t.Context(), []netip.Addr{netip.MustParseAddr(text)}, time.Minute); err == nil {
					t.Errorf("%s was accepted", text)
				}
				return nil
			})
		}
		for _, span := range []time.Duration{0, -time.Second, reset.MaxSpan + 1} {
			w.inHost(t, func() error {
				if _, err := w.table.ResetConnections(t.Context(), []netip.Addr{w.lost}, span); err == nil {
					t.Errorf("a span of %v was accepted", span)
				}
				return nil
			})
		}
	})
}

// BenchmarkReset measures the time from the loss of an address until a client that only reads has noticed it.
func BenchmarkReset(b *testing.B) {
	for _, f := range families {
		for from, path := range map[string]func(*testNetwork) string{"pod": func(w *testNetwork) string { return w.pod }, "host": func(w *testNetwork) string { return w.host }} {
			b.Run(f.name+"/"+from, func(b *testing.B) {
				w := newTestNetwork(b, f)
				var took []time.Duration
				for b.Loop() {
					c, learnt := dial(b, path(w), w.service), make(chan time.Time, 1)
					began := time.Now()
					go func() {
						_, _ = c.Read(make([]byte, 1)) // the tests check the result
						learnt <- time.Now()
					}()
					w.lose(b, time.Minute)
					took = append(took, (<-learnt).Sub(began))
					w.inHost(b, func() error { return w.table.Restore(w.lost) })
				}
				slices.Sort(took)
				for name, share := range map[string]float64{"p50-ms": 0.5, "p99-ms": 0.99, "max-ms": 1} {
					at := took[min(len(took)-1, int(share*float64(len(took))))]
					b.ReportMetric(float64(at.Microseconds())/1000, name)
				}
			})
		}
	}
}
